package coop.sahkar.deploy.cli.batch;

import static coop.sahkar.governance.reply.ReplyJson.MAPPER;
import static java.nio.file.StandardOpenOption.APPEND;
import static java.nio.file.StandardOpenOption.CREATE;
import static java.nio.file.StandardOpenOption.READ;
import static java.nio.file.StandardOpenOption.WRITE;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.InferenceHttp.Reply;
import java.io.Closeable;
import java.io.IOException;
import java.io.InputStream;
import java.nio.ByteBuffer;
import java.nio.channels.FileChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.BitSet;
import java.util.HexFormat;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.apache.commons.io.FilenameUtils;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ObjectNode;

/**
 * A job's results and errors, in the format of OpenAI's batch output. Not thread-safe.
 *
 * <p>The results are also the job's only state. Each is appended as one line, whose id holds the
 * row's line number and fingerprint. So a job that is killed at any point resumes by dropping an
 * incomplete last line, and skipping the rows of the others. The errors are written anew by each
 * run, which tries those rows again.
 */
final class ResultFiles implements Closeable {
    private static final String ID_PREFIX = "batch_req_";
    private static final String LINE_PREFIX = "{\"id\":\"" + ID_PREFIX;
    private static final Pattern LINE_START =
            Pattern.compile(Pattern.quote(LINE_PREFIX) + "([0-9]{1,9})_([0-9a-f]{16})\"");

    /** Enough of a line to hold its id. */
    private static final int START_CHARS = 64;

    private static final int READ_BYTES = 64 << 10;

    private final Path resultsPath;
    private final Path errorsPath;
    private final FileChannel results;
    private final BitSet done = new BitSet();

    /** The sum of the fingerprints of the rows that are done. */
    private long fingerprints;

    /** The length of the complete lines that earlier runs wrote. */
    private long completeBytes;

    /**
     * Opens or creates the results, and locks them.
     *
     * @throws CommandFailure if the file holds anything else, or another job writes to it
     */
    ResultFiles(Path resultsPath) throws IOException {
        this.resultsPath = resultsPath;
        this.errorsPath = errorsOf(resultsPath);
        this.results = FileChannel.open(resultsPath, CREATE, READ, WRITE);
        try {
            if (results.tryLock() == null) {
                throw new CommandFailure(
                        ExitCode.FAILED,
                        "Another 'sahkar batch' is writing to %s; wait for it, or stop it."
                                .formatted(resultsPath));
            }
            scan();
            requireOwnErrors();
        } catch (IOException | RuntimeException e) {
            results.close();
            throw e;
        }
    }

    static Path resultsOf(Path input) {
        return input.resolveSibling(FilenameUtils.getBaseName(input.toString()) + ".results.jsonl");
    }

    static Path errorsOf(Path results) {
        return results.resolveSibling(
                FilenameUtils.getBaseName(results.toString()).replaceFirst("\\.results$", "")
                        + ".errors.jsonl");
    }

    private void scan() throws IOException {
        ByteBuffer buffer = ByteBuffer.allocate(READ_BYTES);
        StringBuilder start = new StringBuilder();
        long position = 0;
        while (results.read(buffer.clear()) >= 0) {
            for (buffer.flip(); buffer.hasRemaining(); position++) {
                char next = (char) buffer.get();
                if (next == '\n') {
                    onLine(start);
                    start.setLength(0);
                    completeBytes = position + 1;
                } else if (start.length() < START_CHARS) {
                    start.append(next);
                }
            }
        }
        requireOwnStart(resultsPath, start.toString());
    }

    private void requireOwnErrors() throws IOException {
        if (Files.exists(errorsPath)) {
            try (InputStream in = Files.newInputStream(errorsPath)) {
                requireOwnStart(
                        errorsPath, new String(in.readNBytes(START_CHARS), StandardCharsets.UTF_8));
            }
        }
    }

    /** Checks the start of a line, which a kill may have cut off anywhere. */
    private static void requireOwnStart(Path file, String start) {
        if (!start.startsWith(LINE_PREFIX) && !LINE_PREFIX.startsWith(start)) {
            throw notResults(file);
        }
    }

    private void onLine(CharSequence start) {
        Matcher id = LINE_START.matcher(start);
        if (!id.lookingAt()) {
            throw notResults(resultsPath);
        }
        done.set(Integer.parseInt(id.group(1)));
        fingerprints += HexFormat.fromHexDigitsToLong(id.group(2));
    }

    private static CommandFailure notResults(Path file) {
        return new CommandFailure(
                ExitCode.USAGE,
                "%s holds something other than results of 'sahkar batch'; name another file with --output."
                        .formatted(file));
    }

    /**
     * Checks that the results so far are those of this input, and prepares to append.
     *
     * @return the number of rows that are left
     */
    int resume(RowReader input) throws IOException {
        int left = 0;
        long expected = 0;
        for (Row row = input.next(); row != null; row = input.next()) {
            if (!isDone(row)) {
                left++;
            } else if (row instanceof Row.Request request) {
                expected += request.fingerprint();
            }
        }
        if (expected != fingerprints) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "%s holds results for other rows or options; undo the change to resume, or start anew with --output."
                            .formatted(resultsPath));
        }
        results.truncate(completeBytes).position(completeBytes);
        Files.deleteIfExists(errorsPath);
        return left;
    }

    /** True if an earlier run has written the row's result. */
    boolean isDone(Row row) {
        return done.get(row.line());
    }

    int doneCount() {
        return done.cardinality();
    }

    void writeResult(Row.Request row, Reply reply) throws IOException {
        ByteBuffer bytes = ByteBuffer.wrap(bytes(entry(row, reply).putNull("error")));
        while (bytes.hasRemaining()) {
            results.write(bytes);
        }
    }

    /** Writes an error; the reply is null for a row that was not sent. */
    void writeError(Row row, @Nullable Reply reply, String message) throws IOException {
        ObjectNode entry = entry(row, reply);
        entry.putObject("error")
                .put(
                        "code",
                        reply == null
                                ? "invalid_line"
                                : reply.body().at("/error/code").stringValue("invalid_request"))
                .put("message", message)
                .put("line", row.line());
        Files.write(errorsPath, bytes(entry), CREATE, APPEND);
    }

    private static ObjectNode entry(Row row, @Nullable Reply reply) {
        long fingerprint = row instanceof Row.Request request ? request.fingerprint() : 0;
        ObjectNode entry =
                MAPPER.createObjectNode()
                        .put(
                                "id",
                                ID_PREFIX
                                        + row.line()
                                        + "_"
                                        + HexFormat.of().toHexDigits(fingerprint))
                        .set("custom_id", row.customId())
                        .putNull("response");
        if (reply != null) {
            entry.putObject("response")
                    .put("status_code", reply.status())
                    .put("request_id", reply.headers().firstValue("x-request-id").orElse(""))
                    .set("body", reply.body());
        }
        return entry;
    }

    private static byte[] bytes(ObjectNode entry) {
        return (entry + "\n").getBytes(StandardCharsets.UTF_8);
    }

    @Override
    public void close() throws IOException {
        results.close();
    }
}
