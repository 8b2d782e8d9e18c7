package coop.sahkar.deploy.cli.model;

import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.model.capacity.Candidate;
import coop.sahkar.model.capacity.Fit;
import coop.sahkar.model.capacity.PoolCapacity;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.v1.PoolStatus;
import java.util.List;
import java.util.Locale;

/** Shows how models would fit into a pool. */
final class FitTable {
    private FitTable() {}

    static String of(List<Candidate> models, PoolStatus status) {
        PoolCapacity capacity = new PoolCapacity(status);
        Table table =
                new Table(
                        "MODEL",
                        "SIZE",
                        "MEMORY",
                        "LICENCE",
                        "CONTEXT",
                        "FIT",
                        "TOKENS/S",
                        "HOURS");
        for (Candidate model : models) {
            Fit fit = capacity.fit(model.name(), model.size());
            table.row(
                    model.name(),
                    ByteSizes.format(model.fileBytes()),
                    ByteSizes.formatRoundedUp(model.size().neededBytes()),
                    model.licence().isEmpty() ? "unspecified" : model.licence(),
                    model.contextLength(),
                    fit.verdict(),
                    fit.missingBytes() > 0
                            ? ""
                            : String.format(
                                    Locale.ROOT,
                                    fit.tokensPerSecond() < 10 ? "~%.1f" : "~%.0f",
                                    fit.tokensPerSecond()),
                    status.getAnonymized() ? "" : fit.hoursPerWeek());
        }
        return "With the %s that online workers lend:\n%sTOKENS/S is an estimate. HOURS of a week's %d are covered by the donors' schedules.\n"
                .formatted(ByteSizes.format(capacity.lentBytes()), table, PoolCapacity.WEEK_HOURS);
    }
}
