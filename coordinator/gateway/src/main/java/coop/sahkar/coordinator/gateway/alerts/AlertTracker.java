package coop.sahkar.coordinator.gateway.alerts;

import coop.sahkar.base.ModelNames;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.coordinator.gateway.page.WorkerPseudonyms;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.model.capacity.Outages;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.ModelState;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.WorkerStatus;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.stream.Collectors;

/**
 * Decides what is worth a message. A model must be down, or back, for {@link #SETTLE_MILLIS}, and
 * what happens within {@link #MIN_INTERVAL_MILLIS} of a message goes into the next one. No I/O and
 * no clock; confined to one thread.
 */
public final class AlertTracker {
    static final long SETTLE_MILLIS = 2 * 60_000;
    static final long MIN_INTERVAL_MILLIS = 5 * 60_000;
    static final Duration CERTIFICATE_NOTICE = Duration.ofDays(7);
    private static final long CERTIFICATE_REPEAT_MILLIS = Duration.ofDays(1).toMillis();
    private static final int MAX_LINES = 6;

    private final PageVisibility visibility;
    private final WorkerPseudonyms pseudonyms;
    private final String baseUrl;
    private final long startedAtMillis;

    /** The names of the models that the last message left down. */
    private final Set<String> reportedDown = new TreeSet<>();

    /** By name, since when a model's state differs from the reported one. */
    private final Map<String, Long> changedSinceMillis = new TreeMap<>();

    /** By worker id, the quarantines and disputes that were reported and still hold. */
    private final Map<String, String> reportedFaults = new TreeMap<>();

    private final Set<String> reportedProposals = new TreeSet<>();
    private final Map<String, Long> certificateReportedMillis = new TreeMap<>();
    private long sentAtMillis;

    /**
     * Creates a tracker. Proposals from before {@code unixMillis} are not reported.
     *
     * @param visibility what visitors see, since a channel may have readers outside the pool
     */
    public AlertTracker(
            PageVisibility visibility,
            WorkerPseudonyms pseudonyms,
            String baseUrl,
            long unixMillis) {
        this.pseudonyms = pseudonyms;
        this.baseUrl = baseUrl;
        this.visibility = visibility;
        this.startedAtMillis = unixMillis;
    }

    /**
     * Returns the message to send now, if any.
     *
     * @param certificates when each certificate expires, by its description
     */
    public Optional<String> update(
            PoolStatus status,
            List<Proposal> openProposals,
            Map<String, Instant> certificates,
            long unixMillis) {
        Map<String, ModelCoverage> down = new TreeMap<>();
        Outages.unavailable(status)
                .forEach(model -> down.put(ModelNames.of(model.getModelId()), model));
        observeModels(status, down.keySet(), unixMillis);
        if (Math.abs(unixMillis - sentAtMillis) < MIN_INTERVAL_MILLIS) {
            return Optional.empty();
        }
        List<String> lines = new ArrayList<>(modelLines(status, down, unixMillis));
        lines.addAll(workerLines(status));
        reportedProposals.retainAll(openProposals.stream().map(Proposal::id).toList());
        for (Proposal proposal : openProposals) {
            if (proposal.openedAtMillis() >= startedAtMillis
                    && reportedProposals.add(proposal.id())) {
                lines.add(
                        visibility == PageVisibility.NAMES
                                ? "New proposal %s: %s".formatted(proposal.id(), proposal.reason())
                                : "A new proposal is open; members can vote on it at %s/together."
                                        .formatted(baseUrl));
            }
        }
        certificates.forEach((name, expiry) -> {
            boolean soon = expiry.minus(CERTIFICATE_NOTICE).toEpochMilli() <= unixMillis;
            if (soon
                    && unixMillis - certificateReportedMillis.getOrDefault(name, 0L)
                            >= CERTIFICATE_REPEAT_MILLIS) {
                certificateReportedMillis.put(name, unixMillis);
                lines.add(
                        "%s expires at %s; 'sahkar doctor' says what to do."
                                .formatted(name, expiry));
            }
        });
        if (lines.isEmpty()) {
            return Optional.empty();
        }
        sentAtMillis = unixMillis;
        List<String> distinct = lines.stream().distinct().toList();
        return Optional.of(
                distinct.stream().limit(MAX_LINES).collect(Collectors.joining("\n"))
                        + (distinct.size() > MAX_LINES
                                ? "\nAnd %d more; see %s/operate."
                                        .formatted(distinct.size() - MAX_LINES, baseUrl)
                                : ""));
    }

    /** A model that is loading is neither down nor back yet. */
    private void observeModels(PoolStatus status, Set<String> down, long now) {
        Set<String> published = new TreeSet<>();
        Set<String> changed = new TreeSet<>();
        for (ModelCoverage model : status.getModelsList()) {
            String name = ModelNames.of(model.getModelId());
            published.add(name);
            boolean back =
                    !down.contains(name) && model.getState() != ModelState.MODEL_STATE_LOADING;
            if (reportedDown.contains(name) ? back : down.contains(name)) {
                changed.add(name);
            }
        }
        reportedDown.retainAll(published);
        changedSinceMillis.keySet().retainAll(changed);
        changed.forEach(name -> changedSinceMillis.putIfAbsent(name, now));
    }

    private List<String> modelLines(PoolStatus status, Map<String, ModelCoverage> down, long now) {
        List<String> lines = new ArrayList<>();
        for (String name : List.copyOf(changedSinceMillis.keySet())) {
            if (now - changedSinceMillis.getOrDefault(name, now) < SETTLE_MILLIS) {
                continue;
            }
            changedSinceMillis.remove(name);
            ModelCoverage model = down.get(name);
            if (model == null) {
                reportedDown.remove(name);
                lines.add(
                        (visibility == PageVisibility.NOTHING ? "A model" : name)
                                + " is available again.");
            } else {
                reportedDown.add(name);
                lines.add(outage(status, model));
            }
        }
        return lines;
    }

    private List<String> workerLines(PoolStatus status) {
        Map<String, String> previous = new TreeMap<>(reportedFaults);
        reportedFaults.clear();
        List<String> lines = new ArrayList<>();
        for (WorkerStatus worker : status.getWorkersList()) {
            if (worker.getQuarantined() || !worker.getChecks().getDispute().isEmpty()) {
                String id = worker.getHello().getWorkerId();
                String fault =
                        worker.getQuarantined()
                                ? "is quarantined for wrong results"
                                : "may compute wrong results, and too few others can confirm that";
                reportedFaults.put(id, fault);
                if (!fault.equals(previous.get(id))) {
                    lines.add(
                            "%s %s; 'sahkar doctor' says what to do."
                                    .formatted(
                                            visibility == PageVisibility.NAMES
                                                    ? "Worker " + Outages.name(worker)
                                                    : "A worker",
                                            fault));
                }
            }
        }
        return lines;
    }

    private String outage(PoolStatus status, ModelCoverage model) {

        return switch (visibility) {
            case NAMES -> down(model) + Outages.absences(status, true);
            case POOL -> down(pseudonyms.redact(model)) + Outages.absences(status, false);
            case NOTHING -> "A model is down; members can see why at %s/pool.".formatted(baseUrl);
        };
    }

    private static String down(ModelCoverage model) {
        return "%s is down. %s"
                .formatted(
                        ModelNames.of(model.getModelId()),
                        model.getFault().isEmpty()
                                ? model.getExplanation()
                                : "It fails on every route.");
    }
}
