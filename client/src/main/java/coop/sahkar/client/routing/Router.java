package coop.sahkar.client.routing;

import coop.sahkar.client.provider.DataUse;
import coop.sahkar.client.provider.FailureKind;
import coop.sahkar.client.provider.Feature;
import coop.sahkar.client.provider.Offer;
import coop.sahkar.client.provider.Patience;
import coop.sahkar.client.routing.Course.Miss;
import coop.sahkar.client.routing.Step.Skipped;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.SortedSet;
import java.util.TreeSet;

/**
 * Selects the provider for a request's next attempt.
 *
 * <p>Goals, in priority order: never violate the caller's privacy or a stated limit; never send a
 * request that the provider cannot serve; respond quickly; honor the caller's preference.
 *
 * <ol>
 *   <li>A caller error ends the request; so does a partially delivered response, unless the policy
 *       allows continuation.
 *   <li>A network error or overload is retried with the same provider after a short backoff.
 *   <li>Otherwise the most preferred provider that is capable, allowed and not in cooldown is used.
 *   <li>If all of those are in cooldown, one whose cooldown the client chose is tried anyway. A
 *       delay that the provider stated is waited out, within the policy's waiting limit.
 * </ol>
 */
public final class Router {
    /** A soft cooldown end that sorts a candidate after all others. */
    private static final long LOWEST_PRIORITY = SlidingWindow.NEVER - 1;

    private Router() {}

    /**
     * Whether and when a candidate may be tried. A soft cooldown is ignored if no other candidate
     * is ready.
     */
    private record Availability(
            Candidate candidate,
            long availableAtMillis,
            long softCooldownUntilMillis,
            String reason) {
        boolean isNever() {
            return availableAtMillis == SlidingWindow.NEVER;
        }
    }

    /** Returns the providers that have the requested model, in configuration order. */
    public static List<Candidate> candidates(
            Need need, List<coop.sahkar.client.provider.Profile> profiles) {
        List<Candidate> found = new ArrayList<>();
        for (int i = 0; i < profiles.size(); i++) {
            int index = i;
            profiles.get(i)
                    .offer(need.model())
                    .ifPresent(o -> found.add(new Candidate(index, profiles.get(index), o)));
        }
        return found;
    }

    /** Decides the request's next step. */
    public static Step next(
            Need need,
            List<Candidate> candidates,
            Standings standings,
            Course history,
            Policy policy,
            long nowMillis) {
        List<Availability> availabilities =
                candidates.stream()
                        .map(c -> evaluate(c, need, standings, history, policy, nowMillis))
                        .toList();
        if (mustGiveUp(history, policy)) {
            return giveUp(availabilities, nowMillis);
        }
        Optional<Availability> quickRetry = quickRetry(availabilities, history, policy, nowMillis);
        if (quickRetry.isPresent()) {
            return askOrWait(quickRetry.get(), nowMillis);
        }
        Comparator<Availability> preferred = preferenceOrder(need, standings, policy);
        Optional<Availability> ready =
                availabilities.stream()
                        .filter(v ->
                                Math.max(v.availableAtMillis, v.softCooldownUntilMillis)
                                        <= nowMillis)
                        .min(preferred);
        if (ready.isPresent()) {
            return new Step.Ask(ready.get().candidate);
        }
        // No candidate is ready: take the first one available, then the one whose soft cooldown
        // ends first.
        return availabilities.stream()
                .filter(v -> !v.isNever())
                .min(
                        Comparator.<Availability>comparingLong(
                                        v -> Math.max(v.availableAtMillis, nowMillis))
                                .thenComparingLong(Availability::softCooldownUntilMillis)
                                .thenComparing(preferred))
                .filter(v -> v.availableAtMillis - nowMillis <= waitBudgetMillis(history, policy))
                .map(v -> askOrWait(v, nowMillis))
                .orElseGet(() -> giveUp(availabilities, nowMillis));
    }

    private static Step askOrWait(Availability availability, long nowMillis) {
        return availability.availableAtMillis <= nowMillis
                ? new Step.Ask(availability.candidate)
                : new Step.Wait(availability.availableAtMillis - nowMillis);
    }

    private static long waitBudgetMillis(Course history, Policy policy) {
        Duration limit = Collections.min(List.of(policy.waitAtMost(), Patience.FOREVER));
        return limit.toMillis() - history.waitedMillis();
    }

    private static boolean mustGiveUp(Course history, Policy policy) {
        return history.missed().size() >= policy.attemptsAtMost()
                || history.last().filter(m -> m.failure().isFinal()).isPresent()
                || (history.delivered() && !policy.mayContinue());
    }

    private static Optional<Availability> quickRetry(
            List<Availability> availabilities, Course history, Policy policy, long nowMillis) {
        return history.last()
                .filter(m -> m.failure().kind().isBlip() && !Course.isOutage(m.failure()))
                .filter(m ->
                        !history.delivered()
                                && history.attemptCount(m.candidate().pair()) <= policy.retries())
                .flatMap(m ->
                        availabilities.stream()
                                .filter(v -> v.candidate.equals(m.candidate()) && !v.isNever())
                                .findFirst())
                .filter(v -> v.availableAtMillis - nowMillis <= maxBackoffMillis(policy))
                .filter(v -> v.availableAtMillis - nowMillis <= waitBudgetMillis(history, policy));
    }

    /** A provider that asks for a longer delay than this gets no quick retry. */
    private static long maxBackoffMillis(Policy policy) {
        return (policy.backoff().toMillis() * 3) << Math.min(policy.retries(), 6);
    }

    private static Step giveUp(List<Availability> availabilities, long nowMillis) {
        return new Step.GiveUp(
                availabilities.stream()
                        .map(v ->
                                new Skipped(
                                        v.candidate,
                                        v.reason,
                                        v.isNever()
                                                ? Long.MAX_VALUE
                                                : Math.max(0, v.availableAtMillis - nowMillis)))
                        .toList());
    }

    private static Availability evaluate(
            Candidate candidate,
            Need need,
            Standings standings,
            Course history,
            Policy policy,
            long nowMillis) {
        String ineligible = ineligibleReason(candidate, need, history, policy);
        if (!ineligible.isEmpty()) {
            return new Availability(candidate, SlidingWindow.NEVER, 0, ineligible);
        }
        long withinLimitsMillis = withinLimitsAt(candidate, need, standings, nowMillis);
        if (withinLimitsMillis == SlidingWindow.NEVER) {
            return new Availability(
                    candidate, withinLimitsMillis, 0, "has limits that this request alone exceeds");
        }
        String reason = withinLimitsMillis > nowMillis ? "is at its configured limit" : "";
        Standing standing = standings.of(candidate.pair());
        Optional<Miss> lastFailure = history.last(candidate.pair());
        if (lastFailure.isPresent()) {
            long statedUntilMillis =
                    standing.statedByProvider() && policy.rests()
                            ? standing.cooldownUntilMillis()
                            : 0;
            long retryAtMillis = Math.max(statedUntilMillis, lastFailure.get().againAtMillis());
            return new Availability(
                    candidate, Math.max(withinLimitsMillis, retryAtMillis), 0, "failed before");
        }
        if (history.longestExceededContext() > 0 && candidate.offer().contextTokens() == 0) {
            // Its unknown context length may suffice, but candidates known to be long enough go
            // first.
            return new Availability(candidate, withinLimitsMillis, LOWEST_PRIORITY, reason);
        }
        if (!policy.rests() || standing.cooldownUntilMillis() <= nowMillis) {
            return new Availability(candidate, withinLimitsMillis, 0, reason);
        }
        FailureKind cooldownCause = standing.cooldownCause();
        String cooldownReason =
                "is in cooldown after "
                        + (cooldownCause == null ? "a failure" : label(cooldownCause));
        return standing.statedByProvider()
                ? new Availability(
                        candidate,
                        Math.max(withinLimitsMillis, standing.cooldownUntilMillis()),
                        0,
                        cooldownReason)
                : new Availability(
                        candidate,
                        withinLimitsMillis,
                        standing.cooldownUntilMillis(),
                        cooldownReason);
    }

    private static long withinLimitsAt(
            Candidate candidate, Need need, Standings standings, long nowMillis) {
        long cost =
                candidate
                        .offer()
                        .price()
                        .microDollars(need.promptTokens(), need.likelyAnswerTokens());
        return standings
                .meter(candidate.profile().name())
                .availableAt(candidate.profile().allowance(), need.likelyTokens(), cost, nowMillis);
    }

    /** Returns why the candidate cannot serve this request at all; empty if it can. */
    private static String ineligibleReason(
            Candidate candidate, Need need, Course history, Policy policy) {
        Offer offer = candidate.offer();
        if (candidate.profile().dataUse() != DataUse.NO_TRAINING && !policy.mayTrain()) {
            return "may train on request data, which the policy does not allow";
        }
        SortedSet<Feature> missingFeatures = new TreeSet<>(need.features());
        missingFeatures.removeAll(offer.features());
        if (!missingFeatures.isEmpty()) {
            return "does not support " + label(missingFeatures.first());
        }
        SortedSet<String> unsupported = new TreeSet<>(need.parameters());
        unsupported.removeAll(candidate.profile().parameters());
        if (!unsupported.isEmpty()) {
            return "does not accept " + String.join(", ", unsupported);
        }
        int context = offer.contextTokens();
        if (context > 0 && need.minContextTokens() > context) {
            return "has a context of %s tokens, too short for this request".formatted(context);
        }
        if (context > 0 && context <= history.longestExceededContext()) {
            return "has a context no longer than one that was already exceeded";
        }
        return noRetryReason(candidate, need, history, policy);
    }

    private static String noRetryReason(
            Candidate candidate, Need need, Course history, Policy policy) {
        Optional<Miss> lastFailure = history.last(candidate.pair());
        if (lastFailure.isPresent()
                && (!lastFailure.get().failure().again()
                        || policy.retries() == 0
                        || history.failureCount(candidate.pair()) > policy.retries())) {
            return "failed";
        }
        // Another provider would start a grammar from its root again.
        boolean canContinue =
                !need.parameters().contains("grammar")
                        && (need.features().contains(Feature.PROMPT)
                                || candidate.offer().features().contains(Feature.CONTINUATION));
        return history.delivered() && !canContinue ? "cannot continue a partial response" : "";
    }

    private static Comparator<Availability> preferenceOrder(
            Need need, Standings standings, Policy policy) {
        Comparator<Availability> first =
                switch (policy.preference()) {
                    case ORDER -> Comparator.comparingInt(v -> v.candidate.index());
                    case COST ->
                            Comparator.comparingLong(v ->
                                    v.candidate
                                            .offer()
                                            .price()
                                            .microDollars(
                                                    need.promptTokens(),
                                                    need.likelyAnswerTokens()));
                    case LATENCY ->
                            Comparator.comparingDouble(
                                    v -> standings.of(v.candidate.pair()).firstTextMillis());
                };
        return first.thenComparingInt(v -> v.candidate.index());
    }

    private static String label(Enum<?> name) {
        return name.name().toLowerCase(Locale.ROOT).replace('_', ' ');
    }
}
