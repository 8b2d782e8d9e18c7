package coop.sahkar.deploy.cli.model;

import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.model.capacity.Fits;
import coop.sahkar.model.capacity.PoolCapacity;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.SpokenTime;
import coop.sahkar.proto.v1.ModelFit;
import coop.sahkar.proto.v1.PoolStatus;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;

/** Shows how models would fit into a pool. */
final class FitTable {
    private FitTable() {}

    static String of(List<ModelFit> fits, PoolStatus status) {
        Table table =
                new Table(
                        "MODEL",
                        "SIZE",
                        "MEMORY",
                        "LICENCE",
                        "CONTEXT",
                        "FIT",
                        "TOKENS/S",
                        "FIRST TURN",
                        "DOWNLOAD",
                        "HOURS");
        for (ModelFit fit : fits) {
            boolean estimated = fit.getTokensPerSecond() > 0;
            table.row(
                    fit.getName(),
                    ByteSizes.format(fit.getFileBytes()),
                    ByteSizes.formatRoundedUp(fit.getNeededBytes()),
                    fit.getLicence().isEmpty() ? "unspecified" : fit.getLicence(),
                    fit.getContextTokens() > 0 ? fit.getContextTokens() : fit.getWantedContext(),
                    Fits.verdict(fit)
                            + (fit.getAddedDonors() > 0 ? " (%s)".formatted(donors(fit, "")) : ""),
                    estimated ? "~" + speed(fit) : "",
                    estimated ? duration(fit.getFirstTurnSeconds()) : "",
                    estimated ? duration(fit.getDownloadSeconds()) : "",
                    status.getAnonymized() ? "" : fit.getHoursPerWeek());
        }
        int turnTokens = fits.stream().mapToInt(ModelFit::getFirstTurnTokens).max().orElse(0);
        return "With the %s that online workers lend:\n%s"
                        .formatted(ByteSizes.format(new PoolCapacity(status).lentBytes()), table)
                + (turnTokens == 0
                        ? ""
                        : "Speeds and times are estimates. FIRST TURN is for a prompt of up to %d tokens.\n"
                                .formatted(turnTokens))
                + (fits.stream().anyMatch(fit -> fit.getAddedDonors() > 0)
                        ? "For a model that does not fit, they assume that many more donors like the present ones.\n"
                        : "")
                + fits.stream()
                        .filter(fit -> fit.getTurnResponseTokens() > 0)
                        .map(FitTable::typicalTurn)
                        .collect(Collectors.joining())
                + (fits.size() == 1 && !fits.getFirst().getDraftModel().isEmpty()
                        ? draftModel(fits.getFirst()).strip() + "\n"
                        : "")
                + "HOURS of a week's %d are covered by the donors' schedules.\n"
                        .formatted(PoolCapacity.WEEK_HOURS)
                + fits.stream()
                        .filter(fit -> fit.getUntested() && !fit.getUnknownArchitecture())
                        .map(fit -> untested(fit) + "\n")
                        .collect(Collectors.joining())
                + fits.stream()
                        .filter(fit -> !fit.getShortfall().isEmpty() && fit.getMemorySuffices())
                        .map(fit -> fit.getShortfall() + "\n")
                        .collect(Collectors.joining());
    }

    static String untested(ModelFit fit) {
        return "%s has an untested architecture, so it runs whole on one worker, after a load test there; until then its memory is an estimate."
                .formatted(fit.getName());
    }

    private static String typicalTurn(ModelFit fit) {
        return "A typical turn with %s has %d new tokens and a response of %d, and takes %s.\n"
                .formatted(
                        fit.getName(),
                        fit.getTurnPromptTokens(),
                        fit.getTurnResponseTokens(),
                        duration(fit.getTurnSeconds()));
    }

    static String donors(ModelFit fit, String adjective) {
        return "%d %sdonor%s"
                .formatted(fit.getAddedDonors(), adjective, fit.getAddedDonors() == 1 ? "" : "s");
    }

    /** Names the draft model in one sentence, with a space before it; empty if there is none. */
    static String draftModel(ModelFit fit) {
        if (fit.getAddedDraftBytes() > 0) {
            return " If its workers are far apart, the pool downloads %s (%s, licence %s) as its draft model, which multiplies the speed; 'sahkar publish --no-draft' or 'sahkar models draft %s --none' declines."
                    .formatted(
                            fit.getDraftModel(),
                            ByteSizes.format(fit.getAddedDraftBytes()),
                            fit.getAddedDraftLicence(),
                            fit.getName());
        }
        return fit.getDraftModel().isEmpty()
                ? ""
                : " If its workers are far apart, %s drafts for it, which multiplies the speed."
                        .formatted(fit.getDraftModel());
    }

    static String speed(ModelFit fit) {
        return String.format(
                Locale.ROOT,
                fit.getTokensPerSecond() < 10 ? "%.2g" : "%.0f",
                fit.getTokensPerSecond());
    }

    static String duration(double seconds) {
        return SpokenTime.of((long) Math.ceil(seconds * 1_000));
    }
}
