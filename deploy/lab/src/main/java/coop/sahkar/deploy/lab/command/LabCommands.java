package coop.sahkar.deploy.lab.command;

import coop.sahkar.deploy.cli.support.CommandProvider;
import java.util.Map;

/** Registers the benchmark, fault injection and simulation commands with {@code sahkar}. */
public final class LabCommands implements CommandProvider {
    @Override
    public Map<String, Class<?>> commands() {
        return Map.of(
                "bench",
                BenchCommand.class,
                "faults",
                FaultsCommand.class,
                "simulate",
                SimulateCommand.class);
    }
}
