package coop.sahkar.deploy.cli.support;

import java.io.PrintWriter;
import java.util.function.Supplier;
import picocli.CommandLine.Option;

/** The {@code --json} option, which selects JSON or human-readable output. */
public final class OutputOption {
    @Option(names = "--json", description = "Print JSON for programs.")
    private boolean json;

    public boolean isJson() {
        return json;
    }

    /**
     * Prints a result in the selected format.
     *
     * @param fields maps, lists, strings and numbers; field names must not change once released
     * @param text the human-readable form, with or without a final newline
     */
    public void print(PrintWriter out, Supplier<?> fields, Supplier<?> text) {
        String output = json ? Json.write(fields.get()) : text.get().toString();
        out.print(output.endsWith("\n") ? output : output + System.lineSeparator());
        out.flush();
    }
}
