package coop.sahkar.client;

import coop.sahkar.client.provider.Failure;
import coop.sahkar.client.provider.FailureKind;
import coop.sahkar.client.routing.Course;
import coop.sahkar.client.routing.Need;
import coop.sahkar.client.routing.Step.Skipped;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.stream.Collectors;

/**
 * Builds the failure reported when no provider can serve a request: which providers failed and how,
 * and which were skipped and why.
 */
final class FailureSummary {
    private FailureSummary() {}

    static Failure failure(Need need, Course history, List<Skipped> skipped) {
        List<Skipped> notTried =
                skipped.stream()
                        .filter(s -> history.missed().stream().noneMatch(m -> isSameModel(s, m)))
                        .toList();
        return history.last()
                .map(last -> afterAttempts(last.failure(), history, notTried))
                .orElseGet(() -> withoutAttempts(need, notTried));
    }

    private static boolean isSameModel(Skipped skipped, Course.Miss miss) {
        return skipped.candidate().pair().equals(miss.candidate().pair());
    }

    /** Returns a single failure unchanged; otherwise combines the messages of all providers. */
    private static Failure afterAttempts(Failure last, Course history, List<Skipped> notTried) {
        if (history.missed().size() == 1 && notTried.isEmpty()) {
            return last;
        }
        List<String> messages = new ArrayList<>();
        for (Course.Miss miss : history.missed()) {
            messages.add(
                    "%s: %s"
                            .formatted(
                                    miss.candidate().profile().name(), miss.failure().message()));
        }
        if (!notTried.isEmpty()) {
            messages.add("Not tried: " + reasons(notTried) + ".");
        }
        return new Failure(
                last.kind(),
                messages.stream().distinct().collect(Collectors.joining(" ")),
                last.field(),
                earliestRetry(history, notTried),
                last.again(),
                last.problem(),
                last.cause(),
                last.elsewhere());
    }

    private static Failure withoutAttempts(Need need, List<Skipped> skipped) {
        if (skipped.isEmpty()) {
            return Failure.of(
                    FailureKind.NOT_FOUND,
                    need.model().isEmpty()
                            ? "No provider has a default model; specify one in the request."
                            : "No provider offers '%s'.".formatted(need.model()));
        }
        Optional<Duration> retryAfter = earliestRetry(Course.NEW, skipped);
        String message = "No provider can serve this request: " + reasons(skipped) + ".";
        return retryAfter.isPresent()
                ? Failure.of(FailureKind.RATE, message).retryAfter(retryAfter)
                : Failure.of(FailureKind.BAD_REQUEST, message);
    }

    private static String reasons(List<Skipped> skipped) {
        return skipped.stream()
                .map(s ->
                        "%s %s"
                                .formatted(
                                        s.candidate().profile().name(),
                                        s.reason().isEmpty() ? "was not needed" : s.reason()))
                .distinct()
                .collect(Collectors.joining("; "));
    }

    private static Optional<Duration> earliestRetry(Course history, List<Skipped> skipped) {
        Optional<Duration> fromProviders =
                history.missed().stream()
                        .flatMap(m -> m.failure().retryAfter().stream())
                        .min(Duration::compareTo);
        Optional<Duration> fromLimits =
                skipped.stream()
                        .filter(s -> s.readyInMillis() != Long.MAX_VALUE && s.readyInMillis() > 0)
                        .map(s -> Duration.ofMillis(s.readyInMillis()))
                        .min(Duration::compareTo);
        return fromProviders.isPresent() && fromLimits.isPresent()
                ? Optional.of(
                        fromProviders.get().compareTo(fromLimits.get()) < 0
                                ? fromProviders.get()
                                : fromLimits.get())
                : fromProviders.or(() -> fromLimits);
    }
}
