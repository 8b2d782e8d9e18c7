package coop.sahkar.deploy.cli.doctor;

import coop.sahkar.base.HumanFormat;
import coop.sahkar.base.Release;
import coop.sahkar.deploy.cli.admin.StatusReport;
import coop.sahkar.deploy.cli.doctor.Finding.Urgency;
import coop.sahkar.deploy.cli.install.Advice;
import coop.sahkar.deploy.cli.model.LayerCoverage;
import coop.sahkar.deploy.cli.model.LayerCoverage.Layers;
import coop.sahkar.deploy.cli.support.Endpoint;
import coop.sahkar.model.capacity.ModelStates;
import coop.sahkar.model.capacity.Moves;
import coop.sahkar.model.capacity.Outages;
import coop.sahkar.proto.Capabilities;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.LinkKinds;
import coop.sahkar.proto.NetworkErrors;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.ModelState;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.ReachState;
import coop.sahkar.proto.v1.RecordStatus;
import coop.sahkar.proto.v1.RelayUsage;
import coop.sahkar.proto.v1.WorkerStatus;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.SortedMap;
import java.util.TreeMap;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Derives the findings of {@code sahkar doctor} from a {@link HealthSnapshot} snapshot, without
 * I/O. Within one urgency, causes come before their effects: a full disk stops a coordinator, which
 * is then unreachable.
 */
public final class Diagnosis {
    private static final long DISK_FULL_BYTES = 64L << 20;
    private static final long DISK_LOW_BYTES = 2L << 30;
    private static final long CLOCK_SKEW_ERROR_MILLIS = 5 * 60_000;
    private static final long CLOCK_SKEW_WARN_MILLIS = 30_000;

    /**
     * Certificates are renewed ten days before expiry, so less validity than this means that
     * renewal is failing.
     */
    private static final Duration RENEWAL_OVERDUE = Duration.ofDays(9);

    private static final Duration MAX_BACKUP_AGE = Duration.ofHours(49);
    private static final int FLAPPING_CONNECTS = 4;

    private final HealthSnapshot snapshot;
    private final List<Finding> findings = new ArrayList<>();

    private Diagnosis(HealthSnapshot snapshot) {
        this.snapshot = snapshot;
    }

    /** Returns all findings, most urgent first. */
    public static List<Finding> of(HealthSnapshot snapshot) {
        Diagnosis diagnosis = new Diagnosis(snapshot);
        diagnosis.checkDisks();
        snapshot.coordinators().forEach(diagnosis::checkClock);
        diagnosis.checkCertificateExpiry();
        diagnosis.checkRejectedCertificates();
        if (snapshot.pool().isEmpty()) {
            diagnosis.reportUnreachable(snapshot.connectionError());
        }
        snapshot.peers().forEach(diagnosis::checkPeer);
        snapshot.pool().ifPresent(diagnosis::checkPool);
        diagnosis.checkFailingModels();
        snapshot.coordinators().forEach(diagnosis::checkCoordinatorVersion);
        snapshot.pool().ifPresent(diagnosis::checkWorkerVersions);
        snapshot.coordinators().forEach(diagnosis::checkRecord);
        snapshot.coordinators().forEach(diagnosis::checkRelay);
        snapshot.coordinators().forEach(diagnosis::checkPlacement);
        diagnosis.checkBackups();
        snapshot.pool().ifPresent(diagnosis::checkRestore);
        snapshot.unpublishedCopies().forEach(diagnosis::reportUnpublishedCopy);
        return diagnosis.findings.stream().sorted(Comparator.comparing(Finding::urgency)).toList();
    }

    private void add(Urgency urgency, FindingType fault, Map<String, Object> values) {
        findings.add(Finding.of(urgency, fault, values));
    }

    private static String stripPeriod(String message) {
        return message.replaceFirst("\\.$", "");
    }

    private void reportUnreachable(String message) {
        String remedy = FindingType.UNANSWERED.remedy();
        if (message.contains("requires TLS")) {
            remedy = "sahkar doctor --ca FILE";
        } else if (message.contains("nothing listens there")) {
            remedy = FindingType.COORDINATOR_SILENT.remedy();
        }
        Map<String, Object> reason = Map.of("reason", stripPeriod(message));
        findings.add(Finding.of(Urgency.NOW, FindingType.UNANSWERED, remedy, reason));
    }

    private void checkDisks() {
        for (HealthSnapshot.Disk disk : snapshot.disks()) {
            if (disk.freeBytes() < DISK_LOW_BYTES) {
                boolean full = disk.freeBytes() < DISK_FULL_BYTES;
                add(
                        full ? Urgency.NOW : Urgency.SOON,
                        full ? FindingType.DISK_FULL : FindingType.DISK_FILLS,
                        Map.of("folder", disk.folder().toString(), "free_bytes", disk.freeBytes()));
            }
        }
    }

    private void checkClock(PoolStatus pool) {
        if (pool.getUnixMillis() == 0) {
            return;
        }
        long ahead = snapshot.now().toEpochMilli() - pool.getUnixMillis();
        long skew = Math.abs(ahead);
        if (skew >= CLOCK_SKEW_WARN_MILLIS) {
            add(
                    skew >= CLOCK_SKEW_ERROR_MILLIS ? Urgency.NOW : Urgency.LATER,
                    ahead > 0 ? FindingType.CLOCK_AHEAD : FindingType.CLOCK_BEHIND,
                    Map.of("off_millis", skew, "coordinator", pool.getCoordinatorId()));
        }
    }

    private void checkCertificateExpiry() {
        for (HealthSnapshot.Certificate certificate : snapshot.certificates()) {
            Duration remaining = Duration.between(snapshot.now(), certificate.expiresAt());
            if (remaining.compareTo(RENEWAL_OVERDUE) < 0) {
                boolean expired = remaining.isNegative();
                add(
                        expired ? Urgency.NOW : Urgency.SOON,
                        expired ? FindingType.CERTIFICATE_EXPIRED : FindingType.CERTIFICATE_ENDS,
                        Map.of("node", certificate.node(), "day", day(certificate.expiresAt())));
            }
        }
    }

    private void checkRejectedCertificates() {
        for (HealthSnapshot.Certificate certificate : snapshot.rejectedCertificates()) {
            if (certificate.expiresAt().isAfter(snapshot.now())) {
                String folder = certificate.folder().toString();
                add(
                        Urgency.NOW,
                        FindingType.CERTIFICATE_REFUSED,
                        Map.of("node", certificate.node(), "folder", folder));
            }
        }
    }

    private static String day(Instant instant) {
        return HumanFormat.timestamp(instant.toEpochMilli()).replaceFirst("T.*", "");
    }

    private void checkPool(PoolStatus pool) {
        if (pool.getLeaderId().isEmpty()) {
            add(
                    Urgency.NOW,
                    FindingType.NO_MAJORITY,
                    Map.of("coordinator", pool.getCoordinatorId()));
        }
        LayerCoverage coverage = new LayerCoverage(pool);
        Map<String, ModelCoverage> models = new TreeMap<>();
        pool.getModelsList().forEach(model -> models.put(model.getModelId(), model));
        boolean layersMissing = false;
        List<Finding> unserved = new ArrayList<>();
        for (Layers blocks : coverage.missing()) {
            ModelCoverage model = Objects.requireNonNull(models.get(blocks.modelId()));
            boolean outage = Outages.isOutage(pool, model);
            layersMissing |= outage;
            if (outage || model.getFirstLoad() || !model.getNameIsTaken()) {
                unserved.add(unservedFinding(model, blocks, outage));
            }
        }
        for (WorkerStatus worker : pool.getWorkersList()) {
            checkExcluded(worker, layersMissing);
        }
        findings.addAll(unserved);
        pool.getModelsList().forEach(this::checkContext);
        pool.getModelsList().forEach(this::checkFile);
        // A home pool stops with its own PC anyway.
        for (Layers blocks : pool.getHome() ? List.<Layers>of() : coverage.unreplicated()) {
            add(
                    Urgency.SOON,
                    FindingType.BLOCKS_AT_ONE_WORKER,
                    Map.of("blocks", blocks.spans(), "model", blocks.modelName()));
        }
        pool.getWorkersList().forEach(worker -> checkWorker(worker, models));
        findings.addAll(RedundancyCheck.of(pool, snapshot.coordinators()));
    }

    private static Finding unservedFinding(ModelCoverage model, Layers blocks, boolean outage) {
        String reason = unservedReason(model);
        if (outage) {
            return Finding.of(
                    Urgency.NOW,
                    FindingType.BLOCKS_UNSERVED,
                    remedyForUnserved(reason),
                    Map.of(
                            "blocks",
                            blocks.spans(),
                            "model",
                            blocks.modelName(),
                            "reason",
                            reason));
        }
        // A replacement's name still refers to the model that runs.
        String name = model.getNameIsTaken() ? model.getModelId() : blocks.modelName();
        return Finding.of(
                Urgency.LATER,
                model.getState() == ModelState.MODEL_STATE_LOADING
                        ? FindingType.MODEL_LOADING
                        : FindingType.MODEL_NEVER_RAN,
                Map.of("model", name, "reason", reason));
    }

    private void checkFile(ModelCoverage model) {
        ModelStates.fileProblem(model)
                .ifPresent(problem -> {
                    // The coordinator puts the remedy after the last semicolon.
                    int end = problem.lastIndexOf("; ");
                    findings.add(
                            Finding.of(
                                    Urgency.SOON,
                                    FindingType.MODEL_FILE,
                                    end < 0
                                            ? FindingType.MODEL_FILE.remedy()
                                            : problem.substring(end + 2),
                                    Map.of(
                                            "model",
                                            StatusReport.modelName(model.getModelId()),
                                            "reason",
                                            end < 0 ? problem : problem.substring(0, end))));
                });
    }

    private void checkContext(ModelCoverage model) {
        if (ModelStates.hasReducedContext(model) && !model.getNameIsTaken()) {
            add(
                    Urgency.SOON,
                    FindingType.CONTEXT_REDUCED,
                    Map.of(
                            "model",
                            StatusReport.modelName(model.getModelId()),
                            "tokens",
                            model.getContextLength(),
                            "wanted_tokens",
                            model.getWantedContext(),
                            "missing_bytes",
                            model.getContextMissingBytes()));
        }
    }

    /** Each coordinator knows only the failures of its own requests. */
    private void checkFailingModels() {
        SortedMap<String, String> causes = new TreeMap<>();
        snapshot.coordinators().stream()
                .flatMap(pool -> pool.getModelsList().stream())
                .filter(model -> !model.getFault().isEmpty())
                .forEach(model -> causes.putIfAbsent(model.getModelId(), model.getFault()));
        causes.forEach((modelId, cause) ->
                add(
                        Urgency.NOW,
                        FindingType.MODEL_FAILING,
                        Map.of(
                                "model",
                                StatusReport.modelName(modelId),
                                "reason",
                                stripPeriod(NetworkErrors.rewrite(cause)))));
    }

    private void checkPeer(String address, Optional<PoolStatus> status) {
        if (status.isEmpty()) {
            add(Urgency.SOON, FindingType.COORDINATOR_SILENT, Map.of("address", address));
        }
    }

    private void checkCoordinatorVersion(PoolStatus pool) {
        if (!pool.getSoftware().equals(snapshot.software())) {
            FindingType type = FindingType.COORDINATOR_VERSION;
            boolean outdated =
                    new Release(pool.getSoftware()).isNewerThan(new Release(snapshot.software()));
            findings.add(
                    Finding.of(
                            Urgency.LATER,
                            type,
                            outdated ? Advice.UPGRADE.text() : type.remedy(),
                            Map.of(
                                    "coordinator",
                                    pool.getCoordinatorId(),
                                    "version",
                                    pool.getSoftware(),
                                    "own_version",
                                    snapshot.software())));
        }
    }

    private void checkWorkerVersions(PoolStatus pool) {
        pool.getWorkersList().stream()
                .filter(WorkerStatus::getPresent)
                .collect(
                        Collectors.groupingBy(
                                worker -> worker.getHello().getSoftware(),
                                TreeMap::new,
                                Collectors.toList()))
                .forEach((version, workers) -> checkWorkerVersion(pool, version, workers));
    }

    private void checkWorkerVersion(PoolStatus pool, String version, List<WorkerStatus> workers) {
        if (!version.isEmpty() && !version.equals(snapshot.software())) {
            add(
                    Urgency.LATER,
                    FindingType.WORKER_VERSION,
                    Map.of(
                            "workers",
                            workers.size(),
                            "version",
                            version,
                            "own_version",
                            snapshot.software()));
        }
        String features =
                workers.stream()
                        .flatMap(worker -> missingFromRelease(worker).stream())
                        .distinct()
                        .sorted()
                        .map(Capability::description)
                        .collect(Collectors.joining(", "));
        if (!features.isEmpty()
                && new Release(pool.getSoftware()).isNewerThan(new Release(version))) {
            int affected =
                    (int)
                            workers.stream()
                                    .filter(worker -> !missingFromRelease(worker).isEmpty())
                                    .count();
            add(
                    Urgency.LATER,
                    FindingType.WORKER_FEATURES,
                    Map.of("workers", affected, "version", version, "features", features));
        }
    }

    /** Leaves out what any release would lack with this worker's llama.cpp. */
    private static Set<Capability> missingFromRelease(WorkerStatus worker) {
        String library = worker.getHello().getLibrary();
        boolean legacy = library.equals("llama.cpp b4916");
        Set<Capability> missing = Capabilities.named(worker.getMissingCapabilitiesList());
        missing.removeIf(capability ->
                switch (capability) {
                    case IMAGE_ENCODER -> legacy || library.startsWith("llama.cpp v0.");
                    case FLASH_ATTENTION, PLANNED_SESSIONS, ENCODERS, V09_MODELS, IMAGE_ROWS ->
                            legacy;
                    default -> false; // it comes with the release, whatever the llama.cpp
                });
        return missing;
    }

    /**
     * The coordinator's explanation for a model's unserved layers, without the leading sentence
     * that lists them.
     */
    private static String unservedReason(ModelCoverage model) {
        return stripPeriod(
                NetworkErrors.rewrite(model.getExplanation())
                        .replaceFirst("^No worker serves .*? \\(\\d+ in all\\)\\.\\s*", ""));
    }

    /** Picks the remedy for unserved layers by matching the coordinator's explanation. */
    private static String remedyForUnserved(String reason) {
        if (reason.contains("no publisher offers")) {
            return "start the workers that held these layers, or run sahkar publish FILE and leave it running until it finishes";
        }
        if (reason.contains(" failed with ")) {
            return "sahkar doctor, on that worker's machine";
        }

        if (reason.contains(", is offline")) {
            return "start that worker again, or another: sahkar worker";
        }
        boolean inProgress =
                Stream.of(" is fetching ", " is loading ", "in a moment")
                        .anyMatch(reason::contains);
        return inProgress
                ? "wait; sahkar status shows the progress"
                : FindingType.BLOCKS_UNSERVED.remedy();
    }

    /**
     * Reports disputes and quarantines; another machine's excluded or absent worker only if layers
     * are missing, since it may be the cause.
     */
    private void checkExcluded(WorkerStatus worker, boolean layersMissing) {
        boolean local = worker.getHello().getWorkerId().equals(snapshot.workerId());
        if (!worker.getChecks().getDispute().isEmpty()) {
            add(
                    Urgency.NOW,
                    FindingType.WORKER_DISPUTED,
                    about(worker, "reason", worker.getChecks().getDispute()));
        }
        if (worker.getQuarantined() && (worker.getPresent() || local || layersMissing)) {
            add(
                    layersMissing ? Urgency.NOW : Urgency.SOON,
                    FindingType.WORKER_QUARANTINED,
                    about(worker, "reason", StatusReport.quarantine(worker)));
        } else if (!worker.getExcluded().isEmpty() && (local || layersMissing)) {
            add(
                    layersMissing ? Urgency.NOW : Urgency.SOON,
                    local ? FindingType.OWN_WORKER_EXCLUDED : FindingType.WORKER_EXCLUDED,
                    about(worker, "reason", stripPeriod(worker.getExcluded())));
        }
    }

    /** A finding's values: the worker's id for commands, its name for people, and one more. */
    private static Map<String, Object> about(WorkerStatus worker, String key, Object value) {
        return Map.of(
                "worker",
                worker.getHello().getWorkerId(),
                "machine",
                Outages.name(worker),
                key,
                value);
    }

    /** Such a worker talks only to the coordinator, so the coordinator's relay is no detour. */
    private static boolean holdsOnlyWholeModels(
            WorkerStatus worker, Map<String, ModelCoverage> models) {
        return worker.getShardsCount() > 0
                && worker.getShardsList().stream()
                        .allMatch(shard -> {
                            ModelCoverage model = models.get(shard.getModelId());
                            return model != null
                                    && shard.getSpan().getFirst() == 0
                                    && shard.getSpan().getEnd() == model.getBlockCount();
                        });
    }

    /** The relay is then on this machine, as in a home pool. */
    private boolean runsTheOnlyCoordinator() {
        return snapshot.coordinators().size() == 1
                && snapshot.certificates().stream()
                        .anyMatch(certificate -> certificate.folder().endsWith("coordinator/tls"));
    }

    private void checkWorker(WorkerStatus worker, Map<String, ModelCoverage> models) {
        String id = worker.getHello().getWorkerId();
        if (worker.getAttachments() >= FLAPPING_CONNECTS) {
            add(
                    Urgency.SOON,
                    FindingType.WORKER_RESTLESS,
                    about(worker, "times", worker.getAttachments()));
        }
        if (worker.getDropsLargePackets() && worker.getPresent()) {
            add(
                    Urgency.NOW,
                    FindingType.WORKER_DROPS_PACKETS,
                    Map.of("worker", id, "machine", Outages.name(worker)));
        }
        if (!id.equals(snapshot.workerId())) {
            return;
        }
        String endpoint = worker.getHello().getEndpoint();
        Map<String, Object> address =
                Map.of("address", endpoint.isEmpty() ? "its address" : endpoint);
        if (worker.getReach() == ReachState.REACH_STATE_UNREACHABLE) {
            add(Urgency.SOON, FindingType.WORKER_UNREACHABLE, address);
        } else if (worker.getReach() == ReachState.REACH_STATE_RELAYED
                && !LinkKinds.areAllDirect(worker)
                && !holdsOnlyWholeModels(worker, models)
                && !runsTheOnlyCoordinator()) {
            boolean loopback = Endpoint.isLoopbackLiteral(endpoint);
            add(
                    Urgency.LATER,
                    loopback ? FindingType.WORKER_AT_LOOPBACK : FindingType.WORKER_RELAYED,
                    address);
        }
        long offeredBytes = worker.getHello().getMemoryBytes();
        long physicalBytes = snapshot.machine().memoryBytes();
        if (offeredBytes > physicalBytes) {
            add(
                    Urgency.SOON,
                    FindingType.MEMORY_PROMISED,
                    Map.of("promised_bytes", offeredBytes, "memory_bytes", physicalBytes));
        }
    }

    private void reportUnpublishedCopy(String model, long bytes) {
        add(
                Urgency.LATER,
                FindingType.COPY_UNPUBLISHED,
                Map.of("model", model, "copy_bytes", bytes));
    }

    private void checkRestore(PoolStatus pool) {
        RestoreWarning.finding(
                        pool.getRestore(), snapshot.now(), snapshot.acknowledgedRestoreMillis())
                .ifPresent(findings::add);
    }

    private void checkRecord(PoolStatus pool) {
        RecordStatus record = pool.getRecord();
        String coordinator = pool.getCoordinatorId();
        if (record.getMissingSegments() > 0) {
            add(
                    Urgency.SOON,
                    FindingType.RECORD_INCOMPLETE,
                    Map.of(
                            "coordinator",
                            coordinator,
                            "missing",
                            record.getMissingSegments(),
                            "segments",
                            record.getSegments()));
        }
        if (record.getNearlyFull()) {
            add(
                    Urgency.NOW,
                    FindingType.RECORD_NEARLY_FULL,
                    Map.of("coordinator", coordinator, "record_bytes", record.getBytes()));
        }
    }

    private void checkRelay(PoolStatus pool) {
        RelayUsage usage = pool.getRelay();
        if (usage.getRefusesDownloads()) {
            boolean spent = usage.getRefusesTokens();
            add(
                    spent ? Urgency.NOW : Urgency.SOON,
                    spent ? FindingType.RELAY_BUDGET_SPENT : FindingType.RELAY_REFUSES_DOWNLOADS,
                    Map.of(
                            "coordinator",
                            pool.getCoordinatorId(),
                            "budget_bytes",
                            usage.getBudgetBytes()));
        }
    }

    private void checkPlacement(PoolStatus pool) {
        if (pool.getModelsList().stream().anyMatch(Moves::isRefused)) {
            add(
                    Urgency.NOW,
                    FindingType.PLACEMENT_REFUSED,
                    Map.of("coordinator", pool.getCoordinatorId()));
        }
    }

    private void checkBackups() {
        if (!snapshot.expectsBackup()) {
            return;
        }
        if (snapshot.backup().isEmpty()) {
            add(Urgency.LATER, FindingType.BACKUP_MISSING, Map.of());
            return;
        }
        Instant newest = snapshot.backup().get();
        if (Duration.between(newest, snapshot.now()).compareTo(MAX_BACKUP_AGE) > 0) {
            add(Urgency.LATER, FindingType.BACKUP_OLD, Map.of("day", day(newest)));
        }
    }
}
