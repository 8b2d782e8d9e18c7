package coop.sahkar.model.store.fetch;

import coop.sahkar.model.store.piece.Cancellation;
import coop.sahkar.model.store.piece.FetchPolicy;
import coop.sahkar.model.store.piece.Piece;
import coop.sahkar.model.store.piece.PieceTarget;
import coop.sahkar.model.store.piece.Source;
import coop.sahkar.model.store.piece.SourceException;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.proto.time.Time;
import java.io.IOException;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Fetches pieces of one model from its sources. Resumes partial pieces and switches source when one
 * fails, stalls, is slow or sends corrupt data. Fails when no source is left. Thread-safe.
 */
public final class PieceFetcher implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(PieceFetcher.class);
    private static final long CANCELLATION_POLL_MILLIS = 50;

    private final Time time;
    private final String modelId;
    private final List<Source> sources;
    private final FetchPolicy policy;
    private final SourceSelector selector;

    public PieceFetcher(String modelId, List<Source> sources, FetchPolicy policy, Time time) {
        this.time = time;
        this.modelId = modelId;
        this.sources = List.copyOf(sources);
        this.policy = policy;
        this.selector = new SourceSelector(this.sources, policy, time.timeoutFactor());
    }

    int parallelism() {
        return policy.parallelism();
    }

    /**
     * Fetches the bytes that {@code target} is missing.
     *
     * @throws StoreException if no remaining source can supply them
     * @throws IOException if the target throws it
     */
    public void fetch(PieceTarget target, Cancellation cancellation)
            throws StoreException, IOException, InterruptedException {
        Piece piece = target.piece();
        while (true) {
            cancellation.throwIfCancelled();
            switch (selector.choose(piece, time.nanoTime())) {
                case SourceSelector.Choice.Exhausted(String reason) ->
                        throw new StoreException(
                                "%s of %s cannot be fetched: %s"
                                        .formatted(piece.description(), modelId, reason));
                case SourceSelector.Choice.Wait(long untilNanos) ->
                        sleepUntil(untilNanos, cancellation);
                case SourceSelector.Choice.Use(Source source) -> {
                    if (tryFetch(source, target, cancellation)) {
                        return;
                    }
                }
            }
        }
    }

    private void sleepUntil(long untilNanos, Cancellation cancellation)
            throws InterruptedException {
        for (long remainingNanos = untilNanos - time.nanoTime();
                remainingNanos > 0;
                remainingNanos = untilNanos - time.nanoTime()) {
            cancellation.throwIfCancelled();
            time.sleep(
                    Math.min(
                            remainingNanos,
                            TimeUnit.MILLISECONDS.toNanos(CANCELLATION_POLL_MILLIS)),
                    TimeUnit.NANOSECONDS);
        }
    }

    /** Reads from one source and returns true if the piece is then complete and valid. */
    private boolean tryFetch(Source source, PieceTarget target, Cancellation cancellation)
            throws IOException, InterruptedException {
        long from = target.bytesReceived();
        long startNanos = time.nanoTime();
        SourceException failure = null;
        try {
            source.read(modelId, target.piece(), from, sink(source, target), cancellation);
        } catch (SourceException e) {
            failure = e;
        } finally {
            selector.onReadEnded(
                    source, target.bytesReceived() - from, time.nanoTime() - startNanos);
        }
        if (failure != null) {
            recordFailure(source, target.piece(), failure);
        }
        return target.bytesReceived() == target.piece().bytes()
                && verify(source, target, from == 0);
    }

    private Source.Sink sink(Source source, PieceTarget target) {
        long from = target.bytesReceived();
        long startNanos = time.nanoTime();
        return bytes -> {
            target.append(bytes);
            long now = time.nanoTime();
            boolean switchSource =
                    target.bytesReceived() < target.piece().bytes()
                            && selector.isTooSlow(
                                    source,
                                    target.piece(),
                                    target.bytesReceived() - from,
                                    now - startNanos,
                                    now);
            return !switchSource;
        };
    }

    private void recordFailure(Source source, Piece piece, SourceException failure) {
        String reason = String.valueOf(failure.getMessage());
        LOG.debug("{} from {}: {}", piece.description(), source.address(), reason);
        switch (failure.kind()) {
            case UNAVAILABLE ->
                    selector.onFailure(source, reason, failure.retryAfter(), time.nanoTime());
            case MISSING_PIECE -> selector.onMissingPiece(source, piece);
            case UNUSABLE -> selector.abandon(source, reason);
        }
    }

    /** Verifies the piece. A source is blamed for a mismatch only if it sent every byte. */
    private boolean verify(Source source, PieceTarget target, boolean sentAll) throws IOException {
        if (target.verify()) {
            selector.onSuccess(source);
            return true;
        }
        if (source.isLocal()) {
            // One damaged piece on the disk says nothing about the others.
            selector.onMissingPiece(source, target.piece());
        } else if (sentAll) {
            String reason = "the data that it sent for %s does not match the manifest's checksum";
            LOG.warn("{}: {}", source.address(), reason.formatted(target.piece().description()));
            selector.abandon(source, reason.formatted(target.piece().description()));
        }
        return false;
    }

    @Override
    public void close() {
        sources.forEach(Source::close);
    }
}
