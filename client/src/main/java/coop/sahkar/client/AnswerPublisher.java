package coop.sahkar.client;

import coop.sahkar.client.provider.AnswerThreads;
import java.util.Objects;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Flow;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * A streamed completion as a {@link Flow.Publisher} for a single subscriber. The request is sent on
 * subscription, and the response is read from the provider no faster than the subscriber requests
 * pieces. Cancelling the subscription cancels the generation. So does an exception from {@code
 * onSubscribe} or {@code onNext}, which {@code onError} then receives. A timeout or the closing of
 * the client is signalled even without demand.
 */
public final class AnswerPublisher implements Flow.Publisher<TextPiece> {
    private final Supplier<TokenStream> streamFactory;
    private final AtomicBoolean subscribed = new AtomicBoolean();
    private final CompletableFuture<Completion> completion = new CompletableFuture<>();

    AnswerPublisher(Supplier<TokenStream> streamFactory) {
        this.streamFactory = streamFactory;
    }

    /**
     * Returns a stage that completes with the full completion, or with an {@link
     * InferenceException}.
     */
    public CompletionStage<Completion> completion() {
        return completion.minimalCompletionStage();
    }

    @Override
    public void subscribe(Flow.Subscriber<? super TextPiece> subscriber) {
        Objects.requireNonNull(subscriber, "subscriber");
        if (!subscribed.compareAndSet(false, true)) {
            reject(
                    subscriber,
                    new IllegalStateException(
                            "this publisher already has a subscriber; call publish() again for another"));
            return;
        }
        TokenStream stream;
        try {
            stream = streamFactory.get();
        } catch (RuntimeException invalidRequest) {
            completion.completeExceptionally(invalidRequest);
            reject(subscriber, invalidRequest);
            return;
        }
        new StreamSubscription(subscriber, stream).start();
    }

    private static void reject(Flow.Subscriber<?> subscriber, RuntimeException reason) {
        Callbacks.run("Subscriber.onSubscribe", () -> subscriber.onSubscribe(NO_OP_SUBSCRIPTION));
        Callbacks.run("Subscriber.onError", () -> subscriber.onError(reason));
    }

    private static final Flow.Subscription NO_OP_SUBSCRIPTION =
            new Flow.Subscription() {
                @Override
                public void request(long n) {}

                @Override
                public void cancel() {}
            };

    /** A subscription whose thread pulls from the token stream while there is demand. */
    private final class StreamSubscription implements Flow.Subscription {
        private final Flow.Subscriber<? super TextPiece> subscriber;
        private final TokenStream stream;
        private final AtomicLong demand = new AtomicLong();
        private volatile boolean cancelled;
        private volatile @Nullable IllegalArgumentException invalidDemand;

        StreamSubscription(Flow.Subscriber<? super TextPiece> subscriber, TokenStream stream) {
            this.subscriber = subscriber;
            this.stream = stream;
        }

        @Override
        public void request(long n) {
            if (n <= 0) {
                invalidDemand =
                        new IllegalArgumentException(
                                "request more than 0 pieces (Reactive Streams rule 3.9), not " + n);
                stream.cancel();
                return;
            }
            demand.updateAndGet(open -> open + Math.min(n, Long.MAX_VALUE - open));
            stream.signal();
        }

        @Override
        public void cancel() {
            cancelled = true;
            stream.cancel();
        }

        void start() {
            try {
                subscriber.onSubscribe(this);
            } catch (Throwable thrown) {
                fail(thrown);
                return;
            }
            AnswerThreads.thread("sahkar-answer", this::run).start();
        }

        private void run() {
            try {
                while (stream.hasNext()) {
                    stream.await(() -> demand.get() > 0);
                    demand.decrementAndGet();
                    subscriber.onNext(stream.next());
                }
            } catch (Throwable thrown) {
                fail(thrown);
                return;
            }
            completion.complete(stream.completion());
            if (!cancelled) {
                Callbacks.run("Subscriber.onComplete", subscriber::onComplete);
            }
        }

        private void fail(Throwable thrown) {
            completion.completeExceptionally(stream.failBecauseOf(thrown));
            Throwable reason = invalidDemand == null ? thrown : invalidDemand;
            if (!cancelled) {
                Callbacks.run("Subscriber.onError", () -> subscriber.onError(reason));
            }
        }
    }
}
