package coop.sahkar.deploy.lab.command;

import coop.sahkar.deploy.cli.support.CommandProvider;
import java.util.LinkedHashMap;
import java.util.SequencedMap;

/** Registers the benchmark, fault injection and simulation commands with {@code sahkar}. */
public final class LabCommands implements CommandProvider {
    @Override
    public String heading() {
        return "Measure and test";
    }

    @Override
    public SequencedMap<String, Class<?>> commands() {
        SequencedMap<String, Class<?>> commands = new LinkedHashMap<>();
        commands.put("bench", BenchCommand.class);
        commands.put("faults", FaultsCommand.class);
        commands.put("simulate", SimulateCommand.class);
        return commands;
    }
}
