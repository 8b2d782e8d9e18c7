package coop.sahkar.deploy.cli.admin;

import coop.sahkar.base.HumanFormat;
import coop.sahkar.base.Release;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.model.capacity.ModelLayouts;
import coop.sahkar.model.capacity.ModelStates;
import coop.sahkar.model.capacity.Moves;
import coop.sahkar.model.capacity.Outages;
import coop.sahkar.model.capacity.PoolCapacity;
import coop.sahkar.model.capacity.StatusFields;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.Capabilities;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.LinkKinds;
import coop.sahkar.proto.NetworkErrors;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.AssignedShard;
import coop.sahkar.proto.v1.AuditsStatus;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.PeerLatency;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.RelayUsage;
import coop.sahkar.proto.v1.RepairStatus;
import coop.sahkar.proto.v1.RepairsStatus;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.SpanMessage;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.TreeMap;
import java.util.function.ToLongFunction;
import java.util.function.UnaryOperator;
import java.util.stream.Collectors;

/** Formats a pool's full status as tables. {@link StatusSummary} is the short form. */
public final class StatusReport {
    static final String NO_WORKERS = "No workers yet; start one with 'sahkar worker'.\n";
    static final String NO_MODELS = "No models yet; publish one with 'sahkar publish FILE.gguf'.\n";

    /** The maximum number of latency rows; the JSON output has all of them. */
    private static final int MAX_LINKS = 24;

    private static final int MAX_REPAIRS = 10;

    private StatusReport() {}

    /**
     * Formats the status; {@code needAnyone} has the ids of the models that only guests' workers
     * complete.
     */
    static String details(PoolStatus status, Set<String> needAnyone) {
        String leader = status.getLeaderId().isEmpty() ? "electing" : status.getLeaderId();
        StringBuilder text = new StringBuilder();
        text.append(
                "coordinator %s (%s), leader %s, placement %d, %d generations running, %d waiting\n"
                        .formatted(
                                status.getCoordinatorId(),
                                status.getSoftware(),
                                leader,
                                status.getGeneration(),
                                status.getRunning(),
                                status.getWaiting()));
        text.append(lockdown(status)).append('\n').append(workers(status));
        text.append('\n').append(models(status, needAnyone));
        text.append(prefixCache(status)).append(links(status)).append(repairs(status));
        text.append(relay(status.getRelay())).append(audits(status));
        return text.toString();
    }

    /** Formats the lines about a lockdown; empty if there is none. */
    static String lockdown(PoolStatus status) {
        return status.getLockdown().isEmpty()
                ? ""
                : "lockdown: %s\n  Operators end it with 'sahkar lockdown off'.\n"
                        .formatted(status.getLockdown());
    }

    /** Formats the worker table and the audit results. */
    static String workersAndAudits(PoolStatus status) {
        return workers(status) + audits(status);
    }

    private static String relay(RelayUsage usage) {
        if (usage.getTokenBytes() + usage.getRequestBytes() + usage.getDownloadBytes() == 0) {
            return "";
        }
        return "\nrelayed by this coordinator this month: %s of tokens, %s of requests, %s of downloads; budget: %s\n"
                .formatted(
                        ByteSizes.format(usage.getTokenBytes()),
                        ByteSizes.format(usage.getRequestBytes()),
                        ByteSizes.format(usage.getDownloadBytes()),
                        usage.getBudgetBytes() == 0
                                ? "none"
                                : ByteSizes.format(usage.getBudgetBytes()));
    }

    private static String audits(PoolStatus status) {
        AuditsStatus audits = status.getAudits();
        String checked = lines(checkedLayers(status));
        if (audits.getAgreed() + audits.getOutvoted() + audits.getOpen() == 0) {
            return checked.isEmpty() ? "" : "\n" + checked;
        }
        String last =
                audits.getLastOpen().isEmpty()
                        ? ""
                        : " (the last: " + NetworkErrors.rewrite(audits.getLastOpen()) + ")";
        return "\naudits by this coordinator: %d passed, %d failed, %d inconclusive%s\n"
                        .formatted(audits.getAgreed(), audits.getOutvoted(), audits.getOpen(), last)
                + checked;
    }

    private static String workers(PoolStatus status) {
        if (status.getWorkersCount() == 0) {
            return NO_WORKERS;
        }
        Table table =
                new Table(
                        "WORKER", "AT", "MEMORY", "THREADS", "SEEN", "REACHED", "MODEL", "LAYERS",
                        "STATE");
        List<String> lacking = new ArrayList<>();
        for (WorkerStatus worker : status.getWorkersList()) {
            rows(worker).forEach(row -> addRow(table, row));
            String id = Outages.name(worker);
            boolean current = worker.getHello().getSoftware().equals(status.getSoftware());
            for (Capability c : Capabilities.named(worker.getMissingCapabilitiesList())) {
                lacking.add(
                        "%s lacks support for %s; %s"
                                .formatted(
                                        id,
                                        c.description(),
                                        current
                                                ? c.remedy().replace("upgrade it, and ", "")
                                                : c.remedy()));
            }
        }
        return table
                + owners(status)
                + lines(engines(status))
                + lines(lacking)
                + lines(workerProblems(status));
    }

    /** Describes each model that an external engine serves. */
    static List<String> engines(PoolStatus status) {
        return status.getWorkersList().stream()
                .flatMap(worker ->
                        worker.getEnginesList().stream()
                                .map(engine ->
                                        "%s serves %s with %s: %s, %d of %d slots in use, %d tokens each"
                                                .formatted(
                                                        Outages.name(worker),
                                                        modelName(engine.getShard().getModelId()),
                                                        engine.getProduct(),
                                                        engine.getOwnWeights()
                                                                ? "own copy"
                                                                : "published file",
                                                        engine.getShard().getSessions(),
                                                        engine.getShard().getMaxSessions(),
                                                        engine.getShard().getKvCells())))
                .toList();
    }

    /** Lists the workers of each owner, and marks owners that no certificate proves. */
    private static String owners(PoolStatus status) {
        Map<String, String> workers =
                status.getWorkersList().stream()
                        .filter(worker -> !worker.getHello().getOwner().isEmpty())
                        .collect(
                                Collectors.groupingBy(
                                        worker ->
                                                worker.getHello().getOwner()
                                                        + (worker.getOwnerVerified()
                                                                ? ""
                                                                : " (claimed, not verified)"),
                                        TreeMap::new,
                                        Collectors.mapping(
                                                Outages::name, Collectors.joining(", "))));
        return lines(
                workers.entrySet().stream()
                        .map(entry -> "owner %s: %s".formatted(entry.getKey(), entry.getValue()))
                        .toList());
    }

    /** Describes excluded and outdated workers, failed shards and missing draft models. */
    static List<String> workerProblems(PoolStatus status) {
        List<String> problems = new ArrayList<>();
        for (WorkerStatus worker : status.getWorkersList()) {
            String id = Outages.name(worker);
            if (worker.getQuarantined()) {
                problems.add(
                        "%s is %s; it returns once it passes checks"
                                .formatted(id, quarantine(worker)));
            } else if (!worker.getExcluded().isEmpty()) {
                problems.add("%s is excluded: %s".formatted(id, worker.getExcluded()));
            }
            if (worker.getDropsLargePackets()) {
                problems.add(
                        "%s has a line that drops large packets; %s"
                                .formatted(id, NetworkErrors.LARGE_PACKETS_REMEDY));
            }
            if (!worker.getChecks().getDispute().isEmpty()) {
                problems.add(
                        "%s may compute wrong results: %s"
                                .formatted(id, worker.getChecks().getDispute()));
            }
            for (ShardReport shard : worker.getShardsList()) {
                if (!shard.getFailure().isEmpty()) {
                    problems.add(id + ": " + NetworkErrors.rewrite(shard.getFailure()));
                }
                if (!shard.getDraftProblem().isEmpty()) {
                    problems.add(
                            "%s has no draft model for %s: %s"
                                    .formatted(
                                            id,
                                            modelName(shard.getModelId()),
                                            NetworkErrors.rewrite(shard.getDraftProblem())));
                }
                if (!shard.getProjectorProblem().isEmpty()) {
                    problems.add(
                            "%s reads no images for %s: %s"
                                    .formatted(
                                            id,
                                            modelName(shard.getModelId()),
                                            NetworkErrors.rewrite(shard.getProjectorProblem())));
                }
            }
        }
        for (WorkerStatus worker : status.getWorkersList()) {
            Release release = new Release(worker.getHello().getSoftware());
            if (worker.getPresent() && new Release(status.getSoftware()).isNewerThan(release)) {
                problems.add(
                        "%s runs the older sahkar %s; upgrade it"
                                .formatted(Outages.name(worker), release));
            }
        }
        return problems;
    }

    /** Returns "quarantined", with the reason unless that is hidden from this viewer. */
    public static String quarantine(WorkerStatus worker) {
        return worker.getExcluded().startsWith("quarantined")
                ? worker.getExcluded()
                : "quarantined";
    }

    /**
     * Says for each served model which layers witnesses have confirmed, and which never. A home
     * pool reports only failed checks.
     */
    public static List<String> checkedLayers(PoolStatus status) {
        return status.getModelsList().stream()
                .filter(model ->
                        !status.getHome()
                                && model.getCheckedCount() + model.getUncheckedCount() > 0)
                .map(model ->
                        "%s: layers checked by a witness: %s; never: %s"
                                .formatted(
                                        label(model.getModelId(), model.getNameIsTaken()),
                                        layers(model.getCheckedList()),
                                        layers(model.getUncheckedList())))
                .toList();
    }

    private static String lines(List<String> lines) {
        return lines.stream().map(line -> line + "\n").collect(Collectors.joining());
    }

    /**
     * One shard of a worker, or a worker without shards.
     *
     * @param draftModel empty if the shard has none
     */
    record Row(WorkerStatus worker, String model, String layers, String state, String draftModel) {}

    static List<Row> rows(WorkerStatus worker) {
        List<Row> rows = new ArrayList<>();
        for (AssignedShard shard : worker.getAssignedList()) {
            if (!isReported(worker, shard)) {
                String state = workerState(worker, "assigned");
                String model = modelName(shard.getModelId());
                rows.add(new Row(worker, model, layers(shard.getSpan()), state, ""));
            }
        }
        for (ShardReport shard : worker.getShardsList()) {
            String state = workerState(worker, state(shard));
            String model = modelName(shard.getModelId());
            String draftModel = modelName(shard.getDraftModel());
            rows.add(new Row(worker, model, layers(shard.getSpan()), state, draftModel));
        }
        return rows.isEmpty()
                ? List.of(new Row(worker, "-", "-", workerState(worker, "idle"), ""))
                : rows;
    }

    private static boolean isReported(WorkerStatus worker, AssignedShard assigned) {
        return worker.getShardsList().stream()
                .anyMatch(shard ->
                        shard.getModelId().equals(assigned.getModelId())
                                && shard.getSpan().equals(assigned.getSpan()));
    }

    private static void addRow(Table table, Row row) {
        WorkerStatus worker = row.worker();
        var hello = worker.getHello();
        table.row(
                (hello.getName().isEmpty()
                                ? hello.getWorkerId()
                                : "%s (%s)".formatted(hello.getName(), hello.getWorkerId()))
                        + guestMark(worker),
                hello.getEndpoint().isEmpty() ? "-" : hello.getEndpoint(),
                PoolCapacity.describeLent(worker),
                hello.getThreads(),
                (worker.getPresent() || worker.getLeaving() ? "now" : lastSeen(worker))
                        + (worker.getUnsteady() ? ", unsteady" : ""),
                reachability(worker),
                row.model(),
                row.layers(),
                row.state()
                        + (row.draftModel().isEmpty() ? "" : ", draft model " + row.draftModel()));
    }

    static String guestMark(WorkerStatus worker) {
        return worker.getGuest() ? " [guest]" : "";
    }

    private static String workerState(WorkerStatus worker, String state) {
        if (!worker.getExcluded().isEmpty()) {
            if (worker.getAccountSuspended()) {
                return "suspended";
            }
            return worker.getQuarantined() ? "quarantined" : "excluded";
        }
        if (worker.getOnProbation()) {
            return "awaits a check";
        }
        return worker.getLeaving()
                ? "leaving"
                : worker.getPresent() ? state : worker.getPaused() ? "paused" : "absent";
    }

    private static String reachability(WorkerStatus worker) {
        return switch (worker.getReach()) {
            case REACH_STATE_DIRECT -> "directly";
            case REACH_STATE_TESTING -> "probing";
            case REACH_STATE_RELAYED ->
                    LinkKinds.areAllDirect(worker)
                            ? "direct links"
                            : "relay, " + ByteSizes.format(worker.getRelayedBytes());
            case REACH_STATE_UNREACHABLE -> "not";
            case REACH_STATE_UNSPECIFIED, UNRECOGNIZED -> "-";
        };
    }

    private static String lastSeen(WorkerStatus worker) {
        return worker.getSilentMillis() == 0
                ? "not since start"
                : HumanFormat.duration(worker.getSilentMillis()) + " ago";
    }

    private static String models(PoolStatus status, Set<String> needAnyone) {
        if (status.getModelsCount() == 0) {
            return NO_MODELS;
        }
        List<String> problems = modelProblems(status);
        problems.addAll(moves(status));
        problems.addAll(layouts(status));
        return modelTable(status.getModelsList(), needAnyone)
                + (problems.isEmpty() ? "" : "\n" + lines(problems));
    }

    static Table modelTable(List<ModelCoverage> models, Set<String> needAnyone) {
        Table table = new Table("MODEL", "LAYERS", "MISSING", "STATE");
        for (ModelCoverage model : models) {

            String notReady = isServed(model) ? "failing" : "not ready";
            table.row(
                    label(model.getModelId(), model.getNameIsTaken()),
                    model.getBlockCount(),
                    layers(model.getMissingList()),
                    (isReady(model) ? "ready" : pendingState(model).orElse(notReady))
                            + (needAnyone.contains(model.getModelId()) ? ", needs @anyone" : ""));
        }
        return table;
    }

    /** Returns the state of a model that is not ready, but will be when it is asked for. */
    public static Optional<String> pendingState(ModelCoverage model) {
        if (model.getDraftOnly()) {
            return Optional.of("drafts only");
        }
        return switch (model.getState()) {
            case MODEL_STATE_ON_DEMAND -> Optional.of("on demand");
            case MODEL_STATE_LOADING -> Optional.of("loading");
            default -> Optional.empty();
        };
    }

    /** Equals {@code ModelStatus.ready}, which a pool's status does not contain. */
    static boolean isReady(ModelCoverage model) {
        return isServed(model) && model.getFault().isEmpty();
    }

    private static boolean isServed(ModelCoverage model) {
        return model.getMissingCount() == 0 && model.getExplanation().isEmpty();
    }

    /** Describes why models are not ready or are failing. */
    static List<String> modelProblems(PoolStatus status) {
        List<String> problems = new ArrayList<>();
        for (ModelCoverage model : status.getModelsList()) {
            String name = modelName(model.getModelId());
            if (!model.getExplanation().isEmpty() && !ModelStates.isUnloaded(model)) {
                problems.add(name + ": " + NetworkErrors.rewrite(model.getExplanation()));
            }
            ModelStates.fileProblem(model)
                    .ifPresent(problem -> problems.add(name + ": " + problem));
            if (!model.getFault().isEmpty()) {
                problems.add(
                        name
                                + " failed on every route: "
                                + NetworkErrors.rewrite(model.getFault()));
            }
        }
        return problems;
    }

    /** Describes the changes of placement that are under way, or wait. */
    static List<String> moves(PoolStatus status) {
        List<String> lines = new ArrayList<>();
        for (ModelCoverage model : status.getModelsList()) {
            Moves.describe(model)
                    .ifPresent(move -> lines.add(modelName(model.getModelId()) + ": " + move));
        }
        return lines;
    }

    /** Describes which machines serve each model, and why. */
    static List<String> layouts(PoolStatus status) {
        UnaryOperator<String> names = Outages.names(status);
        return status.getModelsList().stream()
                .filter(ModelCoverage::hasLayout)
                .map(model ->
                        label(model.getModelId(), model.getNameIsTaken())
                                + ": "
                                + ModelLayouts.describe(model.getLayout(), names))
                .toList();
    }

    private static String prefixCache(PoolStatus status) {
        long entries = sum(status, ShardReport::getResting);
        long reused = sum(status, ShardReport::getRowsReused);
        return entries + reused == 0
                ? ""
                : "\nprefix cache: %d entries, %d tokens, %d tokens reused\n"
                        .formatted(entries, sum(status, ShardReport::getRestingCells), reused);
    }

    private static String links(PoolStatus status) {
        Table table = new Table("FROM", "TO", "LINK", "ONE WAY");
        int count = 0;
        for (WorkerStatus worker : status.getWorkersList()) {
            for (PeerLatency latency : worker.getLatenciesList()) {
                if (++count <= MAX_LINKS) {
                    table.row(
                            Outages.name(status, worker.getHello().getWorkerId()),
                            Outages.name(status, latency.getWorkerId()),
                            LinkKinds.name(latency.getKind()).replace('_', ' '),
                            formatLatency(latency));
                }
            }
        }
        if (count == 0) {
            return "";
        }
        String more =
                count > MAX_LINKS
                        ? "and %d more; --json has all\n".formatted(count - MAX_LINKS)
                        : "";
        return "\n" + table + more;
    }

    private static String formatLatency(PeerLatency latency) {
        return latency.getMicros() == 0
                ? "unreachable"
                : String.format(Locale.ROOT, "%.2f ms", latency.getMicros() / 1_000.0);
    }

    private static String repairs(PoolStatus status) {
        RepairsStatus repairs = status.getRepairs();
        if (repairs.getLastCount() == 0) {
            return "";
        }
        Table table = new Table("REPAIR", "MODEL", "LOST", "STATE", "CAUSE");
        for (RepairStatus repair :
                repairs.getLastList().subList(0, Math.min(MAX_REPAIRS, repairs.getLastCount()))) {
            table.row(
                    HumanFormat.duration(repair.getAgoMillis()) + " ago",
                    modelName(repair.getModelId()),
                    repair.getLostWorkersList().stream()
                            .map(id -> Outages.name(status, id))
                            .collect(Collectors.joining(", ")),
                    StatusFields.state(repair),
                    NetworkErrors.rewrite(repair.getCause()));
        }
        return """

        repairs: %d running, %d finished, %d failed (at this coordinator)
        on workers: %d routes renewed, %d sessions taken over, %d positions recomputed
        """
                        .formatted(
                                repairs.getRunning(),
                                repairs.getFinished(),
                                repairs.getFailed(),
                                sum(status, ShardReport::getRepairs),
                                sum(status, ShardReport::getReopened),
                                sum(status, ShardReport::getRowsAgain))
                + table;
    }

    private static long sum(PoolStatus status, ToLongFunction<ShardReport> metric) {
        return status.getWorkersList().stream()
                .flatMap(worker -> worker.getShardsList().stream())
                .mapToLong(metric)
                .sum();
    }

    private static String layers(SpanMessage span) {
        return HumanFormat.blocks(new Span(span.getFirst(), span.getEnd()));
    }

    private static String layers(List<SpanMessage> spans) {
        return HumanFormat.blocks(spans.stream().map(Wire::fromWire).toList());
    }

    private static String state(ShardReport shard) {
        boolean fetching =
                shard.getState() == ShardState.SHARD_STATE_FETCHING && shard.getBytesTotal() > 0;
        String percent =
                fetching
                        ? " %d %%".formatted(100 * shard.getBytesDone() / shard.getBytesTotal())
                        : "";
        return StatusFields.state(shard) + percent;
    }

    /** Strips the digest, which only distinguishes models with the same name, from a model id. */
    public static String modelName(String modelId) {
        int at = modelId.indexOf('@');
        return at < 0 ? modelId : modelId.substring(0, at);
    }

    /** Returns a model's name, or a shortened id if that name refers to another model. */
    public static String label(String modelId, boolean nameIsTaken) {
        return nameIsTaken ? modelId.replaceFirst("(@.{12}).*", "$1") : modelName(modelId);
    }
}
