package coop.sahkar.deploy.cli;

import coop.sahkar.proto.TextFile;
import coop.sahkar.proto.tls.JoinToken;
import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Option;

/** A token to join a co-operative with, kept off the command line, which everybody can read. */
final class JoinTokenOption {
    private static final long MAX_BYTES = 8192;
    private static final Pattern WORD = Pattern.compile("[\\w-]+");

    @Option(
            names = "--join",
            paramLabel = "FILE",
            description = {
                "Join a co-operative first, with the token in this file, or on standard input for -. The environment can hold the token itself (SAHKAR_JOIN). It is used once: the certificate is kept in the data folder and renewed by itself."
            })
    private @Nullable String where;

    /**
     * The token; null if none was named.
     *
     * @throws CommandFailure in a sentence that does not show it
     */
    @Nullable JoinToken token() {
        String named = where;
        if (named == null) {
            return null;
        }
        try {
            return parse(named.contains(JoinToken.PREFIX) ? named : read(named));
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "The token cannot be read from %s (%s).".formatted(named, FileErrors.reason(e)),
                    e);
        } catch (IllegalArgumentException e) {
            throw new CommandFailure(ExitCode.USAGE, "--join: " + e.getMessage() + ".", e);
        }
    }

    /** Reads it as it comes out of a letter: in quotes, between words, or broken into lines. */
    private static JoinToken parse(String text) {
        String begun = text.substring(Math.max(0, text.indexOf(JoinToken.PREFIX)));
        Matcher word = WORD.matcher(begun);
        try {
            return JoinToken.parse(word.lookingAt() ? word.group() : begun);
        } catch (IllegalArgumentException notWhole) {
            String joined = begun.replaceAll("[\\s>\"']+", "");
            if (!WORD.matcher(joined).matches()) {
                throw notWhole;
            }
            return JoinToken.parse(joined);
        }
    }

    private static String read(String named) throws IOException {
        if (named.equals("-")) {
            String line =
                    new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8))
                            .readLine();
            return line == null ? "" : line;
        }
        Path file = Path.of(named);
        if (Files.isRegularFile(file) && Files.size(file) > MAX_BYTES) {
            throw new IOException("it is too long for a token");
        }
        return TextFile.read(file);
    }
}
