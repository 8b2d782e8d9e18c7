package coop.sahkar.client;

import coop.sahkar.client.pool.PoolProvider;
import coop.sahkar.client.provider.Failure;
import coop.sahkar.client.provider.FailureKind;
import coop.sahkar.client.provider.Profile;
import coop.sahkar.client.provider.Provider;
import coop.sahkar.client.routing.Candidate;
import coop.sahkar.client.routing.Course;
import coop.sahkar.client.routing.Need;
import coop.sahkar.client.routing.Policy;
import coop.sahkar.client.routing.Router;
import coop.sahkar.client.routing.Standings;
import coop.sahkar.client.routing.Step;
import coop.sahkar.proto.time.Time;
import java.time.Duration;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.WeakHashMap;
import java.util.concurrent.ThreadLocalRandom;
import java.util.function.Supplier;

/**
 * Wraps the pure {@link Router} with a clock, randomness and the provider state that all requests
 * of a client share. Choosing a provider and charging its limits happen under one lock, so that
 * concurrent requests cannot exceed a limit together.
 */
final class Dispatcher {
    private static final Failure CLOSED =
            Failure.of(FailureKind.CANCELLED, "The client is closed; build a new one.");

    private final List<Provider> providers;
    private final List<Profile> profiles;
    private final ClientListener listener;
    private final Time time;
    private final Duration stallLimit;
    private Standings standings = Standings.NONE;
    private boolean answered; // guarded by this
    private volatile boolean closed;

    /** Weak, so that a stream which the application abandons can be garbage collected. */
    private final Set<RetryLoop> running = Collections.newSetFromMap(new WeakHashMap<>());

    Dispatcher(List<Provider> providers, ClientListener listener, Time time, Duration stallLimit) {
        this.time = time;
        this.stallLimit = stallLimit;
        this.providers = List.copyOf(providers);
        this.profiles = this.providers.stream().map(Provider::profile).toList();
        this.listener = Callbacks.guarded(listener);
        Set<String> names = new HashSet<>();
        for (Profile profile : profiles) {
            if (!names.add(profile.name())) {
                throw new IllegalArgumentException(
                        "two providers are named '%s'; give one of them another name"
                                .formatted(profile.name()));
            }
        }
    }

    List<Provider> providers() {
        return providers;
    }

    /** Returns the first provider that is a pool. */
    PoolProvider pool() {
        return providers.stream()
                .filter(PoolProvider.class::isInstance)
                .map(PoolProvider.class::cast)
                .findFirst()
                .orElseThrow(() -> new IllegalStateException("this client has no pool"));
    }

    ClientListener listener() {
        return listener;
    }

    Time time() {
        return time;
    }

    Duration stallLimit() {
        return stallLimit;
    }

    Provider provider(Candidate candidate) {
        return providers.get(candidate.index());
    }

    List<Candidate> candidates(Need need) {
        return Router.candidates(need, profiles);
    }

    /** Chooses the next step and, if it sends the request, charges the provider's limits. */
    synchronized Step nextStep(
            Need need, List<Candidate> candidates, Course history, Policy policy) {
        long now = time.monotonicMillis();
        Step step = Router.next(need, candidates, standings, history, policy, now);
        if (step instanceof Step.Ask ask) {
            standings = standings.begun(ask.candidate(), need, now);
        }
        return step;
    }

    /** Returns whether another provider would get the request at once if this attempt failed. */
    synchronized boolean hasAlternative(
            Need need,
            List<Candidate> candidates,
            Candidate current,
            Failure failure,
            Course history,
            Policy policy) {
        long now = time.monotonicMillis();
        Course after = history.missed(current, failure.again(false), policy, now, 0);
        return Router.next(need, candidates, standings, after, policy, now) instanceof Step.Ask;
    }

    synchronized Course onFailure(
            Candidate candidate, Failure failure, Course history, Policy policy) {
        long now = time.monotonicMillis();
        if (policy.rests()) {
            standings = standings.failed(candidate.pair(), failure, now);
        }
        double jitter = ThreadLocalRandom.current().nextDouble();
        return history.missed(candidate, failure, policy, now, jitter);
    }

    /** True once any provider has sent text. */
    synchronized boolean hasAnswered() {
        return answered;
    }

    synchronized void onFirstText(Candidate candidate, Duration timeToFirstText) {
        answered = true;
        standings = standings.answered(candidate.pair(), timeToFirstText.toMillis());
    }

    synchronized void onResent(Candidate candidate, int resends) {
        standings = standings.resent(candidate, resends, time.monotonicMillis());
    }

    synchronized void onExhausted(Candidate candidate, Duration cooldown) {
        standings = standings.exhausted(candidate.pair(), cooldown, time.monotonicMillis());
    }

    synchronized void onAttemptEnded(
            Candidate candidate, Need need, Completion.Usage usage, long startMillis) {
        standings =
                standings.ended(
                        candidate,
                        need,
                        usage.promptTokens(),
                        usage.completionTokens(),
                        startMillis,
                        time.monotonicMillis());
    }

    /** Aborts the request when the client closes, or now if it is closed. */
    void register(RetryLoop request) {
        synchronized (this) {
            if (!closed) {
                running.add(request);
                return;
            }
        }
        request.abort(CLOSED);
    }

    synchronized void unregister(RetryLoop request) {
        running.remove(request);
    }

    /** Makes a call without retries, which fails as cancelled if the client is or gets closed. */
    <T> T whileOpen(Supplier<T> call) {
        try {
            if (!closed) {
                return call.get();
            }
        } catch (InferenceException e) {
            if (!closed) {
                throw e;
            }
        }
        throw InferenceException.of(CLOSED);
    }

    /** Aborts all requests first, so that none takes a closed provider for a failed one. */
    void close() {
        List<RetryLoop> requests;
        synchronized (this) {
            if (closed) {
                return;
            }
            closed = true;
            requests = List.copyOf(running);
        }
        requests.forEach(request -> request.abort(CLOSED));
        providers.forEach(provider -> Callbacks.run("Provider.close", provider::close));
    }
}
