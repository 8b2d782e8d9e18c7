package coop.sahkar.deploy.lab.command;

import coop.sahkar.deploy.cli.support.Json;
import coop.sahkar.deploy.cli.support.Subcommand;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.jspecify.annotations.Nullable;

/** Prints a benchmark's progress, and its results as a table, as JSON, or both. */
final class BenchOutput {
    private static final String STDOUT = "-";

    private final Subcommand command;
    private final @Nullable String jsonFile;

    BenchOutput(Subcommand command, @Nullable String jsonFile) {
        this.command = command;
        this.jsonFile = jsonFile;
    }

    void step(String message) {
        command.note("bench: " + message + " ...");
    }

    void print(Object values, String table) throws IOException {
        writeJson(values);
        printTable(table);
    }

    void printTable(String table) {
        if (!STDOUT.equals(jsonFile)) {
            command.out().print(table);
            command.out().flush();
        }
    }

    void writeJson(Object values) throws IOException {
        if (jsonFile == null) {
            return;
        }
        String text = Json.write(values);
        if (jsonFile.equals(STDOUT)) {
            command.out().println(text);
            command.out().flush();
        } else {
            Files.writeString(Path.of(jsonFile), text + "\n");
        }
    }
}
