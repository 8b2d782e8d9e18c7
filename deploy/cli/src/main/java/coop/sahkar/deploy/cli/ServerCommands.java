package coop.sahkar.deploy.cli;

import coop.sahkar.deploy.cli.coordinator.CoordinatorCommand;
import coop.sahkar.deploy.cli.support.CommandProvider;
import java.util.Map;

/** Registers the commands that run a coordinator with {@code sahkar}. */
public final class ServerCommands implements CommandProvider {
    @Override
    public Map<String, Class<?>> commands() {
        return Map.of(
                "coordinator",
                CoordinatorCommand.class,
                "demo",
                DemoCommand.class,
                "prepare",
                PrepareCommand.class);
    }
}
