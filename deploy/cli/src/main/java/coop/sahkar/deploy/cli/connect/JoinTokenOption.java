package coop.sahkar.deploy.cli.connect;

import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.support.SavedOptions;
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

/**
 * The {@code --join} option. The token is read from a file or stdin, because other users can see
 * the command line.
 */
public final class JoinTokenOption {
    private static final long MAX_BYTES = 8192;
    private static final Pattern WORD = Pattern.compile("[\\w-]+");

    @Option(
            names = "--join",
            paramLabel = "FILE",
            description = {
                "First join a co-operative with the token in this file, or on stdin for -. SAHKAR_JOIN may hold the token itself. The token is used once: the certificate is stored in the data folder and renewed automatically."
                        + SavedOptions.NOT_REMEMBERED
            })
    private @Nullable String source;

    /**
     * Reads the token; null if none was given.
     *
     * @throws CommandFailure with a message that does not reveal the token
     */
    public @Nullable JoinToken token() {
        String value = source;
        if (value == null) {
            return null;
        }
        try {
            return parse(value.contains(JoinToken.PREFIX) ? value : read(value));
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "The token cannot be read from %s (%s).".formatted(value, FileErrors.reason(e)),
                    e);
        } catch (IllegalArgumentException e) {
            throw new CommandFailure(ExitCode.USAGE, "--join: " + e.getMessage() + ".", e);
        }
    }

    /**
     * Parses a token as pasted from an email: quoted, surrounded by text, or wrapped over several
     * lines.
     */
    private static JoinToken parse(String text) {
        String fromPrefix = text.substring(Math.max(0, text.indexOf(JoinToken.PREFIX)));
        Matcher word = WORD.matcher(fromPrefix);
        try {
            return JoinToken.parse(word.lookingAt() ? word.group() : fromPrefix);
        } catch (IllegalArgumentException incomplete) {
            String joined = fromPrefix.replaceAll("[\\s>\"']+", "");
            if (!WORD.matcher(joined).matches()) {
                throw incomplete;
            }
            return JoinToken.parse(joined);
        }
    }

    private static String read(String value) throws IOException {
        if (value.equals("-")) {
            String line =
                    new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8))
                            .readLine();
            return line == null ? "" : line;
        }
        Path file = Path.of(value);
        if (Files.isRegularFile(file) && Files.size(file) > MAX_BYTES) {
            throw new IOException("it is too long for a token");
        }
        return TextFile.read(file);
    }
}
