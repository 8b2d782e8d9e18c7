package coop.sahkar.deploy.cli.admin;

import coop.sahkar.deploy.cli.admin.StatusReport.Row;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.model.capacity.Outages;
import coop.sahkar.model.capacity.PoolCapacity;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.v1.AuditsStatus;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.RepairsStatus;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Formats a pool's status for one screen: at most 80 columns and 30 lines, whatever the pool's
 * size. Workers and models that need attention come first, so that truncation does not hide them.
 */
final class StatusSummary {
    private static final int COLUMNS = 80;
    private static final int MAX_WORKER_ROWS = 8;
    private static final int MAX_MODEL_ROWS = 4;
    private static final int MAX_PROBLEM_LINES = 6;
    private static final String INDENT = "  ";

    private StatusSummary() {}

    static String of(PoolStatus status, Set<String> needAnyone) {
        return header(status)
                + StatusReport.lockdown(status)
                + "\n"
                + workers(status)
                + "\n"
                + models(status, needAnyone)
                + "\n"
                + problems(status)
                + "Run 'sahkar status -v' for details.\n";
    }

    private static String header(PoolStatus status) {
        String leader = status.getLeaderId().isEmpty() ? "electing" : status.getLeaderId();
        List<WorkerStatus> online =
                status.getWorkersList().stream().filter(WorkerStatus::getPresent).toList();
        long lentBytes = online.stream().mapToLong(PoolCapacity::lentBytes).sum();
        return line(
                        status.getHome()
                                ? "home pool (sahkar %s)".formatted(status.getSoftware())
                                : "coordinator %s (%s), leader %s"
                                        .formatted(
                                                status.getCoordinatorId(),
                                                status.getSoftware(),
                                                leader))
                + line(
                        "workers: %d of %d online, %s; requests: %d running, %d waiting"
                                .formatted(
                                        online.size(),
                                        status.getWorkersCount(),
                                        ByteSizes.format(lentBytes),
                                        status.getRunning(),
                                        status.getWaiting()))
                + repairsAndAudits(status.getRepairs(), status.getAudits());
    }

    private static String repairsAndAudits(RepairsStatus repairs, AuditsStatus audits) {
        List<String> parts = new ArrayList<>();
        if (repairs.getLastCount() > 0) {
            parts.add(
                    "repairs: %d running, %d finished, %d failed (at this coordinator)"
                            .formatted(
                                    repairs.getRunning(),
                                    repairs.getFinished(),
                                    repairs.getFailed()));
        }
        if (audits.getAgreed() + audits.getOutvoted() > 0) {
            parts.add(
                    "audits: %d passed, %d failed"
                            .formatted(audits.getAgreed(), audits.getOutvoted()));
        }
        return parts.isEmpty() ? "" : line(String.join("; ", parts));
    }

    private static String workers(PoolStatus status) {
        if (status.getWorkersCount() == 0) {
            return StatusReport.NO_WORKERS;
        }
        List<Row> rows =
                status.getWorkersList().stream()
                        .flatMap(worker -> StatusReport.rows(worker).stream())
                        .sorted(Comparator.comparingInt(StatusSummary::rank))
                        .toList();
        Table table = new Table("WORKER", "MEMORY", "MODEL", "LAYERS", "STATE");
        for (Row row : rows.subList(0, Math.min(rows.size(), MAX_WORKER_ROWS))) {
            table.row(
                    Outages.name(status, row.worker().getHello().getWorkerId())
                            + StatusReport.guestMark(row.worker()),
                    PoolCapacity.describeLent(row.worker()),
                    row.model(),
                    row.layers(),
                    row.state());
        }
        return table.abbreviated(COLUMNS)
                + omitted(rows.size() - MAX_WORKER_ROWS, "row")
                + StatusReport.engines(status).stream()
                        .limit(MAX_WORKER_ROWS)
                        .map(StatusSummary::line)
                        .collect(Collectors.joining());
    }

    /** Failures and transitions first, then serving workers, then those with nothing to do. */
    private static int rank(Row row) {
        return switch (row.state()) {
            case "serving" -> 1;
            case "idle" -> 2;
            case "absent", "paused" -> row.worker().getAssignedCount() > 0 ? 0 : 3;
            default -> 0;
        };
    }

    private static String models(PoolStatus status, Set<String> needAnyone) {
        if (status.getModelsCount() == 0) {
            return StatusReport.NO_MODELS;
        }
        List<ModelCoverage> shown =
                status.getModelsList().stream()
                        .sorted(Comparator.comparing(StatusReport::isReady))
                        .limit(MAX_MODEL_ROWS)
                        .toList();
        return StatusReport.modelTable(shown, needAnyone).abbreviated(COLUMNS)
                + omitted(status.getModelsCount() - shown.size(), "model");
    }

    /**
     * Prints whole messages while they fit; only the first one is ever truncated. The layouts and
     * the checked layers take the lines that are left.
     */
    private static String problems(PoolStatus status) {
        List<String> problems = new ArrayList<>(StatusReport.modelProblems(status));
        problems.addAll(StatusReport.workerProblems(status));
        problems.addAll(StatusReport.moves(status));
        List<String> lines = new ArrayList<>();
        int shown = 0;
        for (String problem : problems) {
            List<String> wrapped = wrap(problem);
            if (lines.size() + wrapped.size() > MAX_PROBLEM_LINES) {
                break;
            }
            lines.addAll(wrapped);
            shown++;
        }
        for (String layout : StatusReport.layouts(status)) {
            if (shown == problems.size()
                    && lines.size() + wrap(layout).size() <= MAX_PROBLEM_LINES) {
                lines.addAll(wrap(layout));
            }
        }
        StatusReport.checkedLayers(status).stream()
                .limit(shown < problems.size() ? 0 : MAX_PROBLEM_LINES - lines.size())
                .forEach(checked -> lines.add(line(checked)));
        return String.join("", lines) + omitted(problems.size() - shown, "problem");
    }

    /** Wraps at spaces, with a hanging indent; the last allowed line abbreviates the rest. */
    private static List<String> wrap(String message) {
        List<String> lines = new ArrayList<>();
        String rest = message.strip().replaceAll("\\s+", " ");
        while (rest.length() > COLUMNS && lines.size() < MAX_PROBLEM_LINES - 1) {
            int space = rest.lastIndexOf(' ', COLUMNS);
            int end = space > INDENT.length() ? space : COLUMNS;
            lines.add(line(rest.substring(0, end)));
            rest = INDENT + rest.substring(end).stripLeading();
        }
        lines.add(line(rest));
        return lines;
    }

    private static String omitted(int count, String noun) {
        return count <= 0 ? "" : "... %d more %s%s\n".formatted(count, noun, count == 1 ? "" : "s");
    }

    private static String line(String text) {
        return Table.abbreviate(text, COLUMNS) + "\n";
    }
}
