package coop.sahkar.model.store.fetch;

import coop.sahkar.base.http.RetryAfter;
import coop.sahkar.base.http.WebClient;
import coop.sahkar.model.gguf.PartName;
import coop.sahkar.model.hub.HubConnection;
import coop.sahkar.model.store.piece.Cancellation;
import coop.sahkar.model.store.piece.ChunkQueue;
import coop.sahkar.model.store.piece.Piece;
import coop.sahkar.model.store.piece.Source;
import coop.sahkar.model.store.piece.SourceException;
import coop.sahkar.proto.time.Time;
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
 * A web server that hosts the published files and supports {@code Range} requests. A model hub
 * redirects to signed links; see {@link DownloadLink}.
 */
public final class HttpSource implements Source {
    private static final int PARTIAL_CONTENT = 206;
    private static final int OK = 200;

    /** Expired links that one read replaces before it fails and the fetcher backs off. */
    private static final int MAX_RENEWALS = 2;

    private final Time time;
    private final String address;
    private final List<Long> partBytes;
    private final HubConnection client;
    private final int stallMillis;

    /** Keyed by the URL of each part. */
    private final ConcurrentMap<URI, DownloadLink> links = new ConcurrentHashMap<>();

    /**
     * Creates a source without connecting.
     *
     * @param address the URL of the file, or of any part of a split model
     * @param partBytes the size of each part
     * @param client closed together with this source
     */
    public HttpSource(
            String address,
            List<Long> partBytes,
            HubConnection client,
            int stallMillis,
            Time time) {
        this.time = time;
        this.address = address;
        this.partBytes = List.copyOf(partBytes);
        this.client = client;
        this.stallMillis = stallMillis;
    }

    @Override
    public String address() {
        return address;
    }

    /** A byte range in one of the files. */
    private record Range(URI file, long first, long bytes) {}

    @Override
    public void read(String modelId, Piece piece, long from, Sink sink, Cancellation cancellation)
            throws SourceException, IOException, InterruptedException {
        if (piece.bytes() == from) {
            return;
        }
        Range range = rangeOf(piece, from);
        DownloadLink link = links.computeIfAbsent(range.file(), DownloadLink::new);
        int renewals = 0;
        int redirects = 0;
        while (redirects <= WebClient.MAX_REDIRECTS) {
            URI url =
                    link.get(
                            candidate -> redirectOf(candidate, range.file(), cancellation),
                            cancellation);
            Outcome outcome = new Attempt(url, range).run(sink, cancellation);
            if (outcome.redirect() != null) {
                link.onRedirected(url, cancellation);
                redirects++;
                continue;
            }
            boolean linkRejected = outcome.error() != null && !url.equals(range.file());
            if (linkRejected) {
                link.onRefused(url, cancellation);
            }
            if (!linkRejected
                    || WebClient.isTransient(outcome.status())
                    || renewals++ == MAX_RENEWALS) {
                outcome.throwIfFailed();
                return;
            }
        }
        throw new SourceException(
                SourceException.Kind.UNUSABLE, "it redirects too many times; use another address");
    }

    private Optional<URI> redirectOf(URI url, URI file, Cancellation cancellation)
            throws SourceException, IOException, InterruptedException {
        Outcome outcome = new Attempt(url, new Range(file, 0, 0)).run(_ -> false, cancellation);
        outcome.throwIfFailed();
        return Optional.ofNullable(outcome.redirect());
    }

    /** Maps the rest of a piece to a range in the file that contains it. */
    private Range rangeOf(Piece piece, long from) throws SourceException {
        long first = piece.offset();
        int part = 0;
        while (part < partBytes.size() - 1 && first >= partBytes.get(part)) {
            first -= partBytes.get(part);
            part++;
        }
        return new Range(client.hub().mirrored(partUri(part)), first + from, piece.bytes() - from);
    }

    private URI partUri(int part) throws SourceException {
        if (partBytes.size() == 1) {
            return URI.create(address);
        }
        return partAddress(address, partBytes.size(), part)
                .map(URI::create)
                .orElseThrow(() ->
                        new SourceException(
                                SourceException.Kind.UNUSABLE,
                                "its name does not say that it is one of %d files"
                                        .formatted(partBytes.size())));
    }

    /**
     * Derives the address of one part of a split model from the address of another.
     *
     * @param part the zero-based part index
     * @return empty if {@code address} does not have the suffix of a model with {@code count} parts
     */
    static Optional<String> partAddress(String address, int count, int part) {
        int query = address.indexOf('?');
        String path = query < 0 ? address : address.substring(0, query);
        return PartName.of(path)
                .filter(name -> name.count() == count)
                .map(name -> name.part(part + 1) + address.substring(path.length()));
    }

    @Override
    public void close() {
        client.close();
    }

    /** The result of a request, as determined from its status and headers. */
    private record Outcome(int status, @Nullable URI redirect, @Nullable SourceException error) {
        static final Outcome SUCCESS = new Outcome(OK, null, null);

        boolean isRedirectOrError() {
            return redirect != null || error != null;
        }

        void throwIfFailed() throws SourceException {
            if (error != null) {
                throw error;
            }
        }
    }

    /**
     * One request. For an empty range it has no {@code Range} header, and the body is discarded.
     */
    private final class Attempt {
        private final URI url;
        private final Range range;
        private volatile Outcome outcome = Outcome.SUCCESS;

        Attempt(URI url, Range range) {
            this.url = url;
            this.range = range;
        }

        /**
         * Streams the response body into the sink, unless the response is a redirect or an error.
         */
        Outcome run(Sink sink, Cancellation cancellation)
                throws SourceException, IOException, InterruptedException {
            HttpRequest.Builder request = client.newRequest(url);
            if (range.bytes() > 0) {
                long last = range.first() + range.bytes() - 1;
                request.header("Range", "bytes=" + range.first() + "-" + last);
            }
            Body body = new Body();
            CompletableFuture<HttpResponse<Void>> response =
                    client.web()
                            .httpClient()
                            .sendAsync(
                                    request.build(),
                                    info -> {
                                        outcome = classify(url, range, info);
                                        body.discard =
                                                outcome.isRedirectOrError() || range.bytes() == 0;
                                        return body;
                                    });
            var _ = response.whenComplete((_, failure) -> body.onFinished(failure));
            try {
                new Download(body.queue, body::requestNext, stallMillis, time)
                        .transfer(range.bytes(), sink, cancellation);
            } catch (SourceException e) {
                if (!outcome.isRedirectOrError()) {
                    throw e;
                }
            } finally {
                body.stop();
                response.cancel(true);
            }
            return outcome;
        }
    }

    private Outcome classify(URI requested, Range range, HttpResponse.ResponseInfo info) {
        int status = info.statusCode();
        Optional<URI> next = WebClient.redirectTarget(requested, status, info.headers());
        if (next.isPresent()) {
            return new Outcome(status, next.get(), null);
        }
        return status == OK && range.bytes() == 0
                ? Outcome.SUCCESS
                : new Outcome(
                        status,
                        null,
                        errorFor(info, range.first(), !requested.equals(range.file())));
    }

    /**
     * Returns the error for an unusable response; null if the response is usable.
     *
     * @param signedLink true if the URL is a redirect target, so that a fresh link may succeed
     */
    private @Nullable SourceException errorFor(
            HttpResponse.ResponseInfo info, long first, boolean signedLink) {
        int status = info.statusCode();
        if (status == PARTIAL_CONTENT) {
            String range = info.headers().firstValue("Content-Range").orElse("");
            return range.startsWith("bytes " + first + "-")
                    ? null
                    : new SourceException(
                            SourceException.Kind.UNUSABLE,
                            "it returned a different byte range than requested");
        }
        if (status == OK) {
            return new SourceException(
                    SourceException.Kind.UNUSABLE,
                    "it ignores byte ranges and would send the whole file; use a server that"
                            + " honours Range");
        }
        boolean retryable = signedLink || WebClient.isTransient(status);
        return new SourceException(
                retryable ? SourceException.Kind.UNAVAILABLE : SourceException.Kind.UNUSABLE,
                "it answered with HTTP status " + status,
                RetryAfter.parse(info.headers(), time.now()));
    }

    /** Feeds a response body into a {@link ChunkQueue}. */
    private static final class Body implements HttpResponse.BodySubscriber<@Nullable Void> {
        private final ChunkQueue queue = new ChunkQueue();
        private final CompletableFuture<@Nullable Void> done = new CompletableFuture<>();
        private final AtomicReference<Flow.@Nullable Subscription> subscription =
                new AtomicReference<>();
        private volatile boolean stopped;
        private volatile boolean discard;

        @Override
        public void onSubscribe(Flow.Subscription newSubscription) {
            if (discard || stopped) {
                queue.complete();
                newSubscription.cancel();
                done.complete(null);
                return;
            }
            subscription.set(newSubscription);
            newSubscription.request(1);
        }

        @Override
        public void onNext(List<ByteBuffer> items) {
            int bytes = items.stream().mapToInt(ByteBuffer::remaining).sum();
            ByteBuffer joined = ByteBuffer.allocate(bytes);
            items.forEach(joined::put);
            queue.add(joined.flip());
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

        void requestNext() {
            Flow.Subscription current = subscription.get();
            if (current != null) {
                current.request(1);
            }
        }

        void stop() {
            stopped = true;
            Flow.Subscription current = subscription.get();
            if (current != null) {
                current.cancel();
            }
        }

        void onFinished(@Nullable Throwable failure) {
            if (failure == null) {
                queue.complete();
                return;
            }
            String reason =
                    failure.getMessage() == null ? failure.toString() : failure.getMessage();
            queue.fail(
                    new SourceException(
                            SourceException.Kind.UNAVAILABLE,
                            "the download was interrupted: " + reason,
                            failure));
        }
    }
}
