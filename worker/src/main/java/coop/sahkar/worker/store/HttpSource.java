package coop.sahkar.worker.store;

import coop.sahkar.proto.time.Time;
import coop.sahkar.worker.gguf.PartName;
import coop.sahkar.worker.web.RetryAfter;
import coop.sahkar.worker.web.WebClient;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse;
import java.nio.ByteBuffer;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ConcurrentMap;
import java.util.concurrent.Flow;
import java.util.concurrent.atomic.AtomicReference;
import org.jspecify.annotations.Nullable;

/**
 * A web server that holds the published file, or files, and honours {@code Range}. A model hub
 * redirects to signed links: see {@link DownloadLink}.
 */
final class HttpSource implements Source {
    private static final int PARTIAL_CONTENT = 206;
    private static final int OK = 200;
    private static final int TOO_MANY_REQUESTS = 429;
    private static final int SERVER_ERRORS = 500;
    private static final int REQUEST_TIMEOUT = 408;

    /** Expired links that one read replaces before it fails and the fetcher backs off. */
    private static final int MAX_RENEWALS = 2;

    private final Time time;
    private final String address;
    private final List<Long> partBytes;
    private final WebClient web;
    private final int stallMillis;

    /** By the URL of each part. */
    private final ConcurrentMap<URI, DownloadLink> links = new ConcurrentHashMap<>();

    /**
     * Asks nobody yet.
     *
     * @param address of the file; of a model in several, of any part
     * @param partBytes how long each file is
     * @param web is closed with this
     */
    HttpSource(String address, List<Long> partBytes, WebClient web, int stallMillis, Time time) {
        this.time = time;
        this.address = address;
        this.partBytes = List.copyOf(partBytes);
        this.web = web;
        this.stallMillis = stallMillis;
    }

    @Override
    public String address() {
        return address;
    }

    /** A run of bytes in one of the files. */
    private record Range(URI file, long first, long bytes) {}

    @Override
    public void read(String modelId, Piece piece, long from, Sink sink, Cancellation cancellation)
            throws SourceException, IOException, InterruptedException {
        if (piece.bytes() == from) {
            return;
        }
        Range range = range(piece, from);
        DownloadLink link = links.computeIfAbsent(range.file(), DownloadLink::new);
        int renewals = 0;
        int redirects = 0;
        while (redirects <= WebClient.MAX_REDIRECTS) {
            URI url = link.get(at -> redirectOf(at, range.file(), cancellation), cancellation);
            Outcome answered = new Attempt(url, range).run(sink, cancellation);
            if (answered.redirect() != null) {
                link.onRedirected(url, cancellation);
                redirects++;
                continue;
            }
            boolean linkRefused = answered.refusal() != null && !url.equals(range.file());
            if (linkRefused) {
                link.onRefused(url, cancellation);
            }
            if (!linkRefused || isTransient(answered.status()) || renewals++ == MAX_RENEWALS) {
                answered.throwRefusal();
                return;
            }
        }
        throw new SourceException(
                SourceException.Kind.UNUSABLE, "it redirects in circles; name another address");
    }

    private Optional<URI> redirectOf(URI url, URI file, Cancellation cancellation)
            throws SourceException, IOException, InterruptedException {
        Outcome answered = new Attempt(url, new Range(file, 0, 0)).run(_ -> false, cancellation);
        answered.throwRefusal();
        return Optional.ofNullable(answered.redirect());
    }

    /** Finds the file in which a piece lies. */
    private Range range(Piece piece, long from) throws SourceException {
        long first = piece.offset();
        int part = 0;
        while (part < partBytes.size() - 1 && first >= partBytes.get(part)) {
            first -= partBytes.get(part);
            part++;
        }
        return new Range(web.hub().mirrored(file(part)), first + from, piece.bytes() - from);
    }

    private URI file(int part) throws SourceException {
        if (partBytes.size() == 1) {
            return URI.create(address);
        }
        return ofPart(address, partBytes.size(), part)
                .map(URI::create)
                .orElseThrow(() ->
                        new SourceException(
                                SourceException.Kind.UNUSABLE,
                                "its name does not say that it is one of %d files"
                                        .formatted(partBytes.size())));
    }

    /**
     * The address of a part, made of that of another.
     *
     * @param part from 0
     * @return empty if {@code address} does not end as those of {@code count} parts do
     */
    static Optional<String> ofPart(String address, int count, int part) {
        int query = address.indexOf('?');
        String path = query < 0 ? address : address.substring(0, query);
        return PartName.of(path)
                .filter(name -> name.count() == count)
                .map(name -> name.part(part + 1) + address.substring(path.length()));
    }

    @Override
    public void close() {
        web.close();
    }

    /** What a server said before the first byte. */
    private record Outcome(int status, @Nullable URI redirect, @Nullable SourceException refusal) {
        static final Outcome FINE = new Outcome(OK, null, null);

        boolean refused() {
            return redirect != null || refusal != null;
        }

        void throwRefusal() throws SourceException {
            if (refusal != null) {
                throw refusal;
            }
        }
    }

    /**
     * One request. For an empty range it has no {@code Range} header, and the body is discarded.
     */
    private final class Attempt {
        private final URI at;
        private final Range range;
        private volatile Outcome answered = Outcome.FINE;

        Attempt(URI at, Range range) {
            this.at = at;
            this.range = range;
        }

        /** Pumps the answer into the sink, unless the server sends us away. */
        Outcome run(Sink sink, Cancellation cancellation)
                throws SourceException, IOException, InterruptedException {
            HttpRequest.Builder request = web.request(at);
            if (range.bytes() > 0) {
                long last = range.first() + range.bytes() - 1;
                request.header("Range", "bytes=" + range.first() + "-" + last);
            }
            Body body = new Body();
            CompletableFuture<HttpResponse<Void>> answer =
                    web.client()
                            .sendAsync(
                                    request.build(),
                                    info -> {
                                        answered = answered(at, range, info);
                                        body.refused = answered.refused() || range.bytes() == 0;
                                        return body;
                                    });
            var _ = answer.whenComplete((_, failure) -> body.ended(failure));
            try {
                new Download(body.queue, body::askForMore, stallMillis, time)
                        .pump(range.bytes(), sink, cancellation);
            } catch (SourceException e) {
                if (!answered.refused()) {
                    throw e;
                }
            } finally {
                body.stop();
                answer.cancel(true);
            }
            return answered;
        }
    }

    private Outcome answered(URI asked, Range range, HttpResponse.ResponseInfo info) {
        int status = info.statusCode();
        Optional<URI> next = WebClient.redirect(asked, status, info.headers());
        if (next.isPresent()) {
            return new Outcome(status, next.get(), null);
        }
        return status == OK && range.bytes() == 0
                ? Outcome.FINE
                : new Outcome(
                        status, null, refusal(info, range.first(), !asked.equals(range.file())));
    }

    private static boolean isTransient(int status) {
        return status >= SERVER_ERRORS || status == TOO_MANY_REQUESTS || status == REQUEST_TIMEOUT;
    }

    /**
     * Why this answer cannot be used, or null if it can.
     *
     * @param expires whether another link may be better
     */
    private @Nullable SourceException refusal(
            HttpResponse.ResponseInfo info, long first, boolean expires) {
        int status = info.statusCode();
        if (status == PARTIAL_CONTENT) {
            String range = info.headers().firstValue("Content-Range").orElse("");
            return range.startsWith("bytes " + first + "-")
                    ? null
                    : new SourceException(
                            SourceException.Kind.UNUSABLE,
                            "it answered with another range than was asked for");
        }
        if (status == OK) {
            return new SourceException(
                    SourceException.Kind.UNUSABLE,
                    "it ignores byte ranges and would send the whole file; use a server that"
                            + " honours Range");
        }
        boolean passing = expires || isTransient(status);
        return new SourceException(
                passing ? SourceException.Kind.UNAVAILABLE : SourceException.Kind.UNUSABLE,
                "it answered with HTTP status " + status,
                RetryAfter.asked(info.headers(), time.now()));
    }

    /** The body of one answer, message by message. */
    private static final class Body implements HttpResponse.BodySubscriber<@Nullable Void> {
        private final ChunkQueue queue = new ChunkQueue();
        private final CompletableFuture<@Nullable Void> done = new CompletableFuture<>();
        private final AtomicReference<Flow.@Nullable Subscription> subscription =
                new AtomicReference<>();
        private volatile boolean stopped;
        private volatile boolean refused;

        @Override
        public void onSubscribe(Flow.Subscription given) {
            if (refused || stopped) {
                queue.end();
                given.cancel();
                done.complete(null);
                return;
            }
            subscription.set(given);
            given.request(1);
        }

        @Override
        public void onNext(List<ByteBuffer> items) {
            int bytes = items.stream().mapToInt(ByteBuffer::remaining).sum();
            ByteBuffer joined = ByteBuffer.allocate(bytes);
            items.forEach(joined::put);
            queue.bytes(joined.flip());
        }

        @Override
        public void onError(Throwable failure) {
            done.completeExceptionally(failure);
        }

        @Override
        public void onComplete() {
            done.complete(null);
        }

        @Override
        public CompletionStage<@Nullable Void> getBody() {
            return done;
        }

        void askForMore() {
            Flow.Subscription open = subscription.get();
            if (open != null) {
                open.request(1);
            }
        }

        void stop() {
            stopped = true;
            Flow.Subscription open = subscription.get();
            if (open != null) {
                open.cancel();
            }
        }

        void ended(@Nullable Throwable failure) {
            if (failure == null) {
                queue.end();
                return;
            }
            String what = failure.getMessage() == null ? failure.toString() : failure.getMessage();
            queue.failed(
                    new SourceException(
                            SourceException.Kind.UNAVAILABLE, "it broke off: " + what, failure));
        }
    }
}
