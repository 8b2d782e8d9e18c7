package coop.sahkar.deploy.cli.batch;

import com.google.common.util.concurrent.Futures;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.InferenceHttp.Reply;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletionService;
import java.util.concurrent.ExecutorCompletionService;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.jspecify.annotations.Nullable;

/**
 * Runs the rows that have no result yet. The calling thread reads, schedules and writes; each
 * request waits on a virtual thread. It holds a bounded part of the file at a time.
 */
final class BatchJob {
    /** Rows are sorted by prefix within a part of the file that has at most this many, ... */
    private static final int PART_ROWS = 1024;

    /** ... and about this many characters. */
    private static final long PART_CHARS = 4 << 20;

    /** No further part is read while this many are unfinished. */
    private static final int MAX_PARTS = 3;

    private final RowReader input;
    private final ResultFiles files;
    private final RowSender sender;
    private final ConcurrencyWindow window;
    private final BatchProgress progress;
    private final PrefixScheduler scheduler = new PrefixScheduler();
    private int running;
    private int heldRows;
    private long heldChars;

    private record Outcome(Row.Request row, Reply reply) {}

    BatchJob(
            RowReader input,
            ResultFiles files,
            RowSender sender,
            ConcurrencyWindow window,
            BatchProgress progress) {
        this.input = input;
        this.files = files;
        this.sender = sender;
        this.window = window;
        this.progress = progress;
    }

    /**
     * Returns when every row has a result or an error.
     *
     * @throws CommandFailure if the pool refuses what all rows have: the API key, or {@code
     *     --model}
     */
    void run() throws IOException, InterruptedException {
        ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor();
        CompletionService<Outcome> outcomes = new ExecutorCompletionService<>(threads);
        try {
            while (fillWindow(outcomes)) {
                Future<Outcome> next = outcomes.poll(1, TimeUnit.SECONDS);
                if (next != null) {
                    onOutcome(Objects.requireNonNull(Futures.getUnchecked(next)));
                }
                progress.tick(sender.takeWaitReason());
            }
        } finally {
            threads.shutdownNow();
        }
    }

    /** Starts rows until the window is full; false if none is running then. */
    private boolean fillWindow(CompletionService<Outcome> outcomes) throws IOException {
        while (running < window.size()) {
            Row.Request row = scheduler.poll();
            if (row != null) {
                var _ = outcomes.submit(() -> new Outcome(row, sender.send(row)));
                running++;
            } else if (!readPart()) {
                break;
            }
        }
        return running > 0;
    }

    /** False at the end of the file, or if too much is held already. */
    private boolean readPart() throws IOException {
        if (heldRows > (MAX_PARTS - 1) * PART_ROWS || heldChars > (MAX_PARTS - 1) * PART_CHARS) {
            return false;
        }
        List<Row.Request> part = new ArrayList<>();
        long chars = 0;
        while (part.size() < PART_ROWS && chars < PART_CHARS) {
            Row row = input.next();
            if (row == null) {
                break;
            } else if (row instanceof Row.Invalid invalid) {
                fail(row, null, invalid.reason());
            } else if (row instanceof Row.Request request && !files.isDone(row)) {
                part.add(request);
                chars += request.body().length();
            }
        }
        heldRows += part.size();
        heldChars += chars;
        scheduler.addAll(part);
        return !part.isEmpty();
    }

    private void onOutcome(Outcome outcome) throws IOException {
        Row.Request row = outcome.row();
        Reply reply = outcome.reply();
        running--;
        heldRows--;
        heldChars -= row.body().length();
        scheduler.onFinished(row);
        switch (reply.status()) {
            case 200 -> {
                files.writeResult(row, reply);
                progress.onResult();
            }
            case 401, 403 -> throw new CommandFailure(ExitCode.FAILED, RowSender.message(reply));
            case 404 -> {
                if (input.hasOneModel()) {
                    throw new CommandFailure(ExitCode.MODEL_NOT_FOUND, RowSender.message(reply));
                }
                fail(
                        row,
                        reply,
                        RowSender.message(reply) + ". --model replaces the model of every row.");
            }
            default -> fail(row, reply, RowSender.message(reply));
        }
    }

    private void fail(Row row, @Nullable Reply reply, String message) throws IOException {
        files.writeError(row, reply, message);
        progress.onError(row.line(), message);
    }
}
