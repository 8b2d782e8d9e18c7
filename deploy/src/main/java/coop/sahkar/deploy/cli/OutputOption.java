package coop.sahkar.deploy.cli;

import java.io.PrintWriter;
import java.util.function.Supplier;
import picocli.CommandLine.Option;

/** In which form a command prints what it found or did. */
final class OutputOption {
    @Option(names = "--json", description = "Print JSON for programs.")
    private boolean json;

    /**
     * Prints it in the form that was asked for.
     *
     * @param fields maps, lists, strings and numbers, whose names stay as they are once released
     * @param text for people; its last line may end or not
     */
    void print(PrintWriter out, Supplier<?> fields, Supplier<?> text) {
        String said = json ? Json.write(fields.get()) : text.get().toString();
        out.print(said.endsWith("\n") ? said : said + System.lineSeparator());
        out.flush();
    }
}
