package coop.sahkar.coordinator.operator;

import coop.sahkar.coordinator.control.LeaderLoop;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.proto.time.Time;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.Supplier;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Publishes the models that the members have adopted, and the draft models that the pool lacks.
 * Thread-safe.
 *
 * <p>A proposal names a hub model or a file, whose id is known only after it has been read. The
 * coordinator reads it itself, so that no publisher can pass off another model as the adopted one.
 */
public final class AdoptedModels {
    private static final Logger LOG = LoggerFactory.getLogger(AdoptedModels.class);
    private static final Duration FIRST_RETRY = Duration.ofSeconds(30);
    private static final Duration MAX_RETRY = Duration.ofHours(6);

    private final ReplicatedLog log;
    private final Supplier<List<String>> missingDrafts;
    private final Time time;

    /** Both by the proposal's subject, or the draft model's reference. */
    private final Map<String, String> modelIds = new TreeMap<>();

    private final Map<String, Attempt> attempts = new TreeMap<>();

    private record Attempt(long atMillis, long retryAfterMillis) {}

    /** The supplier returns the hub references of the draft models to add. */
    public AdoptedModels(ReplicatedLog log, Supplier<List<String>> missingDrafts, Time time) {
        this.log = log;
        this.missingDrafts = missingDrafts;
        this.time = time;
    }

    /** Returns a loop, not yet started, that publishes while this coordinator is the leader. */
    public LeaderLoop loop(PublicationManager publications) {
        return new LeaderLoop(log, "adopted-models", () -> startDue(publications), time);
    }

    synchronized void startDue(PublicationManager publications) {
        Set<String> wanted = new LinkedHashSet<>(approved().keySet());
        wanted.addAll(missingDrafts.get());
        attempts.keySet().retainAll(wanted);
        List<String> active =
                publications.all().stream()
                        .filter(job -> !job.isFinished())
                        .map(Publication::model)
                        .toList();
        long now = time.monotonicMillis();
        for (String subject : wanted) {
            Attempt last = attempts.get(subject);
            if (Motion.isModelReference(subject)
                    && !active.contains(subject)
                    && active.size() < PublicationManager.MAX_ACTIVE
                    && (last == null || now - last.atMillis() >= last.retryAfterMillis())) {
                attempts.put(
                        subject,
                        new Attempt(
                                now,
                                last == null
                                        ? FIRST_RETRY.toMillis()
                                        : Math.min(
                                                MAX_RETRY.toMillis(),
                                                2 * last.retryAfterMillis())));
                if (last != null) {
                    LOG.warn(
                            "the model {} is not published yet, so it is tried again; the /operate page shows why",
                            subject);
                }
                var _ = publications.start(subject);
                return;
            }
        }
    }

    /** True if this loop has started to add the model as a draft model. */
    public synchronized boolean addsAsDraft(String reference) {
        return attempts.containsKey(reference) && !approved().containsKey(reference);
    }

    /** Notes the id of a model that this coordinator has read. */
    public synchronized void onRead(String reference, String modelId) {
        modelIds.put(reference, modelId);
        modelIds.keySet().removeIf(read -> !approved().containsKey(read) && !addsAsDraft(read));
    }

    /** True if this coordinator has read the model in order to add it as a draft model. */
    public synchronized boolean hasReadAsDraft(String modelId) {
        return modelIds.entrySet().stream()
                .anyMatch(read -> read.getValue().equals(modelId) && addsAsDraft(read.getKey()));
    }

    /** Returns the id of the proposal whose subject turned out to be this model. */
    public synchronized Optional<String> proposalFor(String modelId) {
        return approved().entrySet().stream()
                .filter(entry -> modelId.equals(modelIds.get(entry.getKey())))
                .map(Map.Entry::getValue)
                .findFirst();
    }

    private Map<String, String> approved() {
        return log.state().governance().approvedModels();
    }
}
