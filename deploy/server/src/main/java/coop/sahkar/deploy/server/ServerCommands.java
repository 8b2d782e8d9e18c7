package coop.sahkar.deploy.server;

import coop.sahkar.deploy.cli.support.CommandProvider;
import coop.sahkar.deploy.server.coordinator.CoordinatorCommand;
import coop.sahkar.deploy.server.demo.DemoCommand;
import coop.sahkar.deploy.server.demo.PrepareCommand;
import coop.sahkar.deploy.server.home.HomeCommand;
import java.util.Map;

/** Registers the commands that run a coordinator with {@code sahkar}. */
public final class ServerCommands implements CommandProvider {
    @Override
    public Map<String, Class<?>> commands() {
        return Map.of(
                "coordinator",
                CoordinatorCommand.class,
                "home",
                HomeCommand.class,
                "demo",
                DemoCommand.class,
                "prepare",
                PrepareCommand.class);
    }
}
