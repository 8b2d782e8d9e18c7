package coop.sahkar.deploy.cli.support;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.proto.Limits;
import java.io.IOException;
import java.nio.charset.StandardCharsets;

/** Reads a prompt from stdin. */
public final class StdinPrompt {
    /** The pool rejects longer prompts anyway. */
    private static final int MAX_BYTES = Limits.MAX_PROMPT_BYTES;

    private StdinPrompt() {}

    /**
     * Reads all of stdin verbatim.
     *
     * @throws CommandFailure if the input is blank or too long
     */
    public static String read() throws IOException {
        byte[] bytes = System.in.readNBytes(MAX_BYTES + 1);
        if (bytes.length > MAX_BYTES) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "The piped input exceeds the maximum prompt length of %d bytes."
                            .formatted(MAX_BYTES));
        }
        String text = new String(bytes, StandardCharsets.UTF_8);
        if (text.isBlank()) {
            throw new CommandFailure(
                    ExitCode.USAGE, "There is no prompt: give one, or pipe one in.");
        }
        return text;
    }
}
