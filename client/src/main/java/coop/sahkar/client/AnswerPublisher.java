package coop.sahkar.client;

import coop.sahkar.client.provider.AnswerThreads;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionStage;
import java.util.concurrent.Flow;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * A streamed completion as a {@link Flow.Publisher} for a single subscriber. The request is sent on
 * subscription, and the response is read from the provider no faster than the subscriber requests
 * pieces. Cancelling the subscription cancels the generation.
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
        if (!subscribed.compareAndSet(false, true)) {
            subscriber.onSubscribe(NO_OP_SUBSCRIPTION);
            subscriber.onError(
                    new IllegalStateException(
                            "this publisher already has a subscriber; call publish() again for another"));
            return;
        }
        StreamSubscription subscription = new StreamSubscription(subscriber, streamFactory.get());
        subscriber.onSubscribe(subscription);
        AnswerThreads.thread("sahkar-answer", subscription::run).start();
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
        private final Semaphore demand = new Semaphore(0);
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
                        new IllegalArgumentException("request more than 0 pieces, not " + n);
            }
            // Cap the demand at Integer.MAX_VALUE, which is effectively unbounded.
            demand.release(
                    (int) Math.max(1, Math.min(n, Integer.MAX_VALUE - demand.availablePermits())));
        }

        @Override
        public void cancel() {
            cancelled = true;
            stream.cancel();
            demand.release();
        }

        void run() {
            try (stream) {
                while (stream.hasNext()) {
                    demand.acquire();
                    if (invalidDemand != null) {
                        throw invalidDemand;
                    }
                    if (cancelled) {
                        completion.completeExceptionally(cancellation());
                        return;
                    }
                    subscriber.onNext(stream.next());
                }
                completion.complete(stream.completion());
                subscriber.onComplete();
            } catch (InterruptedException e) {
                Thread.currentThread().interrupt();
            } catch (RuntimeException e) {
                completion.completeExceptionally(e);
                if (!cancelled) {
                    subscriber.onError(e);
                }
            }
        }

        private InferenceException cancellation() {
            return InferenceException.of(
                    coop.sahkar.client.provider.Failure.of(
                            coop.sahkar.client.provider.FailureKind.CANCELLED,
                            "The subscriber cancelled."));
        }
    }
}
