package coop.sahkar.deploy.cli.support;

import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.proto.TextFile;
import coop.sahkar.proto.tls.PrivateFiles;
import java.io.IOException;
import java.io.StringReader;
import java.io.StringWriter;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Properties;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Collectors;

/**
 * The private file {@code options} in a node's data folder: Java properties, whose keys are option
 * names without dashes. A flag has the value {@code true}, and a list has one element per line.
 */
public final class OptionsFile {
    public static final String NAME = "options";

    /** Up to 0.4.0, a coordinator saved these options in files of their own. */
    public static final String OLD_CERTIFICATE_FILE = "certificate-options";

    private static final String OLD_PROXY_FILE = "trusted-proxies";

    /** Starts every file, so that an emptied or overwritten one is not taken for no options. */
    private static final String HEADER = "# Remembered options; --unset NAME removes one.";

    private OptionsFile() {}

    /**
     * Reads a folder's options; empty if it has none.
     *
     * @throws CommandFailure if the file is unreadable or damaged
     */
    public static SortedMap<String, String> read(Path folder) {
        Path file = folder.resolve(NAME);
        try {
            if (Files.exists(file)) {
                String text = TextFile.read(file);
                if (!text.startsWith(HEADER)) {
                    throw new IOException("it is damaged");
                }
                return parse(text);
            }
            file = folder.resolve(OLD_CERTIFICATE_FILE);
            SortedMap<String, String> options =
                    parse(Files.exists(file) ? TextFile.read(file) : "");
            String acme = options.remove("acme");
            if (acme != null) {
                options.put(acme.equals("off") ? "no-acme" : "acme", "true");
            }
            file = folder.resolve(OLD_PROXY_FILE);
            if (Files.exists(file)) {
                options.put("trusted-proxy", TextFile.read(file).strip().replace(',', '\n'));
            }
            options.values().removeIf(String::isEmpty);
            return options;
        } catch (IOException | IllegalArgumentException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s, which holds remembered options, cannot be read (%s); delete it and give the options again."
                            .formatted(file, FileErrors.reason(e)),
                    e);
        }
    }

    /**
     * Replaces a folder's options, unless they are unchanged.
     *
     * @throws CommandFailure if the file cannot be written
     */
    public static void write(Path folder, Map<String, String> options) {
        if (read(folder).equals(options)) {
            return;
        }
        Path file = folder.resolve(NAME);
        try {
            PrivateFiles.write(file, format(options).getBytes(StandardCharsets.UTF_8));
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s cannot be written (%s).".formatted(file, FileErrors.reason(e)),
                    e);
        }
    }

    /** Parses the text of a file. */
    public static SortedMap<String, String> parse(String text) throws IOException {
        Properties properties = new Properties();
        properties.load(new StringReader(text));
        SortedMap<String, String> options = new TreeMap<>();
        properties.stringPropertyNames().forEach(k -> options.put(k, properties.getProperty(k)));
        return options;
    }

    /** Returns the text of a file; equal options give equal text. */
    public static String format(Map<String, String> options) throws IOException {
        Properties properties = new Properties();
        properties.putAll(options);
        StringWriter text = new StringWriter();
        properties.store(text, null);
        return text.toString()
                .lines()
                .map(line -> line.startsWith("#") ? HEADER : line) // The only comment is the date.
                .collect(Collectors.joining("\n", "", "\n"));
    }
}
