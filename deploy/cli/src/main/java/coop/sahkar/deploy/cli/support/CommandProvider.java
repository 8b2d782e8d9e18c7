package coop.sahkar.deploy.cli.support;

import java.util.SequencedMap;

/** Adds subcommands from another module; found through {@link java.util.ServiceLoader}. */
public interface CommandProvider {
    /** The heading under which {@code sahkar --help} lists the commands. */
    String heading();

    /** The picocli command classes by name, in help order. */
    SequencedMap<String, Class<?>> commands();
}
