package coop.sahkar.deploy.cli.support;

import java.util.Map;

/** Adds subcommands from another module; found through {@link java.util.ServiceLoader}. */
public interface CommandProvider {

    /** The picocli command classes by name. */
    Map<String, Class<?>> commands();
}
