package coop.sahkar.deploy.cli;

import coop.sahkar.deploy.cli.Finding.Urgency;
import coop.sahkar.deploy.cli.LayerCoverage.Layers;
import coop.sahkar.deploy.terminal.HumanFormat;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.ReachState;
import coop.sahkar.proto.v1.WorkerStatus;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Stream;

/**
 * What is wrong with a machine and its pool, a function of what was seen. Within one urgency causes
 * come before what follows from them: a full disk ends a coordinator, and then none answers.
 */
final class Diagnosis {
    private static final long FULL_BYTES = 64L << 20;
    private static final long SCARCE_BYTES = 2L << 30;
    private static final long CLOCK_OFF_MILLIS = 5 * 60_000;
    private static final long CLOCK_DRIFTS_MILLIS = 30_000;

    /** Certificates are renewed ten days before they end; one that is not has a reason. */
    private static final Duration NOT_RENEWED = Duration.ofDays(9);

    private static final Duration OLD_BACKUP = Duration.ofHours(49);
    private static final int RESTLESS = 4;

    private final HealthSnapshot seen;
    private final List<Finding> findings = new ArrayList<>();

    private Diagnosis(HealthSnapshot seen) {
        this.seen = seen;
    }

    /** Everything that is wrong, the most urgent first. */
    static List<Finding> of(HealthSnapshot seen) {
        Diagnosis diagnosis = new Diagnosis(seen);
        diagnosis.disks();
        seen.coordinators().forEach(diagnosis::clock);
        diagnosis.certificates();
        diagnosis.refused();
        if (seen.pool().isEmpty()) {
            diagnosis.unanswered(seen.unanswered());
        }
        seen.others().forEach(diagnosis::silent);
        seen.pool().ifPresent(diagnosis::pool);
        diagnosis.failingModels();
        seen.coordinators().forEach(diagnosis::version);
        seen.pool().ifPresent(diagnosis::workerVersions);
        diagnosis.backups();
        return diagnosis.findings.stream().sorted(Comparator.comparing(Finding::urgency)).toList();
    }

    private void add(Urgency urgency, FindingType fault, Map<String, Object> values) {
        findings.add(Finding.of(urgency, fault, values));
    }

    private static String withoutEnd(String sentence) {
        return sentence.replaceFirst("\\.$", "");
    }

    private void unanswered(String sentence) {
        String mend = FindingType.UNANSWERED.mend();
        if (sentence.contains("speaks encrypted only")) {
            mend = "sahkar doctor --ca FILE";
        } else if (sentence.contains("nothing listens there")) {
            mend = FindingType.COORDINATOR_SILENT.mend();
        }
        Map<String, Object> reason = Map.of("reason", withoutEnd(sentence));
        findings.add(Finding.of(Urgency.NOW, FindingType.UNANSWERED, mend, reason));
    }

    private void disks() {
        for (HealthSnapshot.Disk disk : seen.disks()) {
            if (disk.freeBytes() < SCARCE_BYTES) {
                boolean full = disk.freeBytes() < FULL_BYTES;
                add(
                        full ? Urgency.NOW : Urgency.SOON,
                        full ? FindingType.DISK_FULL : FindingType.DISK_FILLS,
                        Map.of("folder", disk.folder().toString(), "free_bytes", disk.freeBytes()));
            }
        }
    }

    private void clock(PoolStatus pool) {
        if (pool.getUnixMillis() == 0) {
            return;
        }
        long ahead = seen.now().toEpochMilli() - pool.getUnixMillis();
        long off = Math.abs(ahead);
        if (off >= CLOCK_DRIFTS_MILLIS) {
            add(
                    off >= CLOCK_OFF_MILLIS ? Urgency.NOW : Urgency.LATER,
                    ahead > 0 ? FindingType.CLOCK_AHEAD : FindingType.CLOCK_BEHIND,
                    Map.of("off_millis", off, "coordinator", pool.getCoordinatorId()));
        }
    }

    private void certificates() {
        for (HealthSnapshot.Certificate certificate : seen.certificates()) {
            Duration left = Duration.between(seen.now(), certificate.ends());
            if (left.compareTo(NOT_RENEWED) < 0) {
                boolean over = left.isNegative();
                add(
                        over ? Urgency.NOW : Urgency.SOON,
                        over ? FindingType.CERTIFICATE_EXPIRED : FindingType.CERTIFICATE_ENDS,
                        Map.of("node", certificate.node(), "day", day(certificate.ends())));
            }
        }
    }

    private void refused() {
        for (HealthSnapshot.Certificate certificate : seen.refused()) {
            if (certificate.ends().isAfter(seen.now())) {
                String folder = certificate.folder().toString();
                add(
                        Urgency.NOW,
                        FindingType.CERTIFICATE_REFUSED,
                        Map.of("node", certificate.node(), "folder", folder));
            }
        }
    }

    private static String day(Instant at) {
        return HumanFormat.moment(at.toEpochMilli()).replaceFirst("T.*", "");
    }

    private void pool(PoolStatus pool) {
        if (pool.getLeaderId().isEmpty()) {
            add(
                    Urgency.NOW,
                    FindingType.NO_MAJORITY,
                    Map.of("coordinator", pool.getCoordinatorId()));
        }
        LayerCoverage holders = new LayerCoverage(pool);
        boolean lacks = !holders.missing().isEmpty();
        pool.getWorkersList().forEach(worker -> excluded(worker, lacks));
        for (Layers blocks : holders.missing()) {
            String why = why(pool, blocks.modelId());
            Map<String, Object> values =
                    Map.of("blocks", blocks.spans(), "model", blocks.model(), "reason", why);
            findings.add(Finding.of(Urgency.NOW, FindingType.BLOCKS_UNSERVED, served(why), values));
        }
        for (Layers blocks : holders.single()) {
            add(
                    Urgency.SOON,
                    FindingType.BLOCKS_AT_ONE_WORKER,
                    Map.of("blocks", blocks.spans(), "model", blocks.model()));
        }
        pool.getWorkersList().forEach(this::worker);
    }

    /** Each coordinator knows only the failures of its own requests. */
    private void failingModels() {
        SortedMap<String, String> causes = new TreeMap<>();
        seen.coordinators().stream()
                .flatMap(pool -> pool.getModelsList().stream())
                .filter(model -> !model.getFault().isEmpty())
                .forEach(model -> causes.putIfAbsent(model.getModelId(), model.getFault()));
        causes.forEach((modelId, cause) ->
                add(
                        Urgency.NOW,
                        FindingType.MODEL_FAILING,
                        Map.of("model", StatusReport.name(modelId), "reason", withoutEnd(cause))));
    }

    private void silent(String address, Optional<PoolStatus> answer) {
        if (answer.isEmpty()) {
            add(Urgency.SOON, FindingType.COORDINATOR_SILENT, Map.of("address", address));
        }
    }

    private void version(PoolStatus pool) {
        if (!pool.getSoftware().equals(seen.software())) {
            add(
                    Urgency.LATER,
                    FindingType.COORDINATOR_VERSION,
                    Map.of(
                            "coordinator",
                            pool.getCoordinatorId(),
                            "version",
                            pool.getSoftware(),
                            "own_version",
                            seen.software()));
        }
    }

    private void workerVersions(PoolStatus pool) {
        SortedMap<String, Integer> others = new TreeMap<>();
        for (WorkerStatus worker : pool.getWorkersList()) {
            String software = worker.getHello().getSoftware();
            if (worker.getPresent() && !software.isEmpty() && !software.equals(seen.software())) {
                others.merge(software, 1, Integer::sum);
            }
        }
        others.forEach((version, workers) ->
                add(
                        Urgency.LATER,
                        FindingType.WORKER_VERSION,
                        Map.of(
                                "workers",
                                workers,
                                "version",
                                version,
                                "own_version",
                                seen.software())));
    }

    /** Why blocks of the model are not served, without what is said of them already. */
    private static String why(PoolStatus pool, String modelId) {
        return pool.getModelsList().stream()
                .filter(model -> model.getModelId().equals(modelId))
                .map(ModelCoverage::getExplanation)
                .map(said ->
                        said.replaceFirst("^No worker serves .*? \\(\\d+ in all\\)\\.\\s*", ""))
                .map(Diagnosis::withoutEnd)
                .findFirst()
                .orElse("");
    }

    /** How blocks come to be served that are not, by the reason for that. */
    private static String served(String why) {
        if (why.contains("no publisher offers")) {
            return "sahkar publish FILE, once more, or start those workers again";
        }
        if (why.contains(" failed with ")) {
            return "sahkar doctor, on that worker's machine";
        }
        if (why.contains(", is away")) {
            return "start that worker again, or another: sahkar worker";
        }
        boolean comes =
                Stream.of(" is fetching ", " is loading ", "in a moment").anyMatch(why::contains);
        return comes
                ? "wait; sahkar status shows how far it is"
                : FindingType.BLOCKS_UNSERVED.mend();
    }

    /** That of another machine matters where blocks are lacking: it may be why. */
    private void excluded(WorkerStatus worker, boolean lacks) {
        String id = worker.getHello().getWorkerId();
        boolean own = id.equals(seen.workerId());
        if (!worker.getExcluded().isEmpty() && (own || lacks)) {
            add(
                    lacks ? Urgency.NOW : Urgency.SOON,
                    own ? FindingType.OWN_WORKER_EXCLUDED : FindingType.WORKER_EXCLUDED,
                    Map.of("worker", id, "reason", withoutEnd(worker.getExcluded())));
        }
    }

    private void worker(WorkerStatus worker) {
        String id = worker.getHello().getWorkerId();
        if (worker.getAttachments() >= RESTLESS) {
            add(
                    Urgency.SOON,
                    FindingType.WORKER_RESTLESS,
                    Map.of("worker", id, "times", worker.getAttachments()));
        }
        if (!id.equals(seen.workerId())) {
            return;
        }
        String endpoint = worker.getHello().getEndpoint();
        Map<String, Object> address = Map.of("address", endpoint);
        if (worker.getReach() == ReachState.REACH_STATE_UNREACHABLE) {
            add(Urgency.SOON, FindingType.WORKER_UNREACHABLE, address);
        } else if (worker.getReach() == ReachState.REACH_STATE_RELAYED) {
            boolean hidden = Endpoint.hidden(endpoint);
            add(
                    Urgency.LATER,
                    hidden ? FindingType.WORKER_AT_LOOPBACK : FindingType.WORKER_RELAYED,
                    address);
        }
        long promised = worker.getHello().getMemoryBytes();
        long there = seen.machine().memoryBytes();
        if (promised > there) {
            add(
                    Urgency.SOON,
                    FindingType.MEMORY_PROMISED,
                    Map.of("promised_bytes", promised, "memory_bytes", there));
        }
    }

    private void backups() {
        if (!seen.coordinates()) {
            return;
        }
        if (seen.backup().isEmpty()) {
            add(Urgency.LATER, FindingType.BACKUP_MISSING, Map.of());
            return;
        }
        Instant newest = seen.backup().get();
        if (Duration.between(newest, seen.now()).compareTo(OLD_BACKUP) > 0) {
            add(Urgency.LATER, FindingType.BACKUP_OLD, Map.of("day", day(newest)));
        }
    }
}
