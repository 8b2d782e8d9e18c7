package coop.sahkar.coordinator.gateway.page;

import coop.sahkar.coordinator.accounts.Viewer;
import coop.sahkar.proto.MarkedText;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.ModelStatus;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.List;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/**
 * Removes machines' addresses and models' sources for callers who see names, but are not operators.
 * They keep workers' own reports, which {@link WorkerPseudonyms} drops, without the addresses.
 */
public final class AddressRedactor {
    private static final String HIDDEN = "(hidden address)";

    /** Java prints a socket address as {@code host/ip:port}, where the host may be empty. */
    private static final String IP_PREFIX = "(?:[\\w.-]*+/)?";

    private static final String IPV4 = "(?:\\d{1,3}\\.){3}\\d{1,3}(?!\\d)";
    private static final String IPV6 =
            "(?:(?:\\p{XDigit}{1,4}:){7}\\p{XDigit}{1,4}|[\\p{XDigit}:]{0,39}::[\\p{XDigit}:]{0,39})"
                    + "(?:%\\w++)?(?!\\w)";

    /** A match starts only at the start of a word, so that a long word takes linear time. */
    private static final Pattern ADDRESS =
            Pattern.compile(
                    "(?<![\\w.-])(?:"
                            + String.join(
                                    "|",
                                    "\\w++://\\S*[^\\s.,;:)'\"]",
                                    IP_PREFIX
                                            + "(?:%s|\\[[\\w:.%%]++]:\\d++|%s)(?::\\d++)?"
                                                    .formatted(IPV4, IPV6),
                                    "(?=\\d*+[a-zA-Z])[\\w.-]++(?:/<unresolved>)?:\\d{2,5}(?!\\w)",
                                    "(?<=resolve host |UnknownHostException: )[\\w.-]*\\w",
                                    "[\\w.-]++(?=: (?:Name or service|nodename|Temporary failure))")
                            + ")");

    private AddressRedactor() {}

    /** Replaces the URLs, IP addresses and {@code host:port} pairs in a worker's report. */
    public static String redact(String report) {
        return report.isEmpty() ? report : ADDRESS.matcher(report).replaceAll(HIDDEN);
    }

    /** Redacts the workers' reports in a message. */
    public static MarkedText redact(MarkedText text) {
        return text.mapReports(AddressRedactor::redact);
    }

    public static ModelStatus redact(ModelStatus model) {
        MarkedText explanation =
                redact(Wire.fromWire(model.getExplanation(), model.getExplanationMentionsList()));
        return model.toBuilder()
                .setExplanation(explanation.text())
                .clearExplanationMentions()
                .addAllExplanationMentions(Wire.mentions(explanation))
                .clearSources()
                .build();
    }

    /** Keeps the addresses of the viewer's own workers. */
    public static PoolStatus redact(PoolStatus status, Viewer viewer) {
        if (viewer.seesAll()) {
            return status;
        }
        PoolStatus.Builder redacted = status.toBuilder();
        redacted.getWorkersBuilderList().forEach(worker -> redact(worker, viewer));
        redacted.getModelsBuilderList().forEach(AddressRedactor::redact);
        redacted.getRepairsBuilder()
                .getLastBuilderList()
                .forEach(repair -> repair.setCause(redact(repair.getCause())));
        redacted.getAuditsBuilder().setLastOpen(redact(status.getAudits().getLastOpen()));
        return redacted.build();
    }

    private static void redact(ModelCoverage.Builder model) {
        MarkedText explanation =
                redact(Wire.fromWire(model.getExplanation(), model.getExplanationMentionsList()));
        model.setExplanation(explanation.text())
                .clearExplanationMentions()
                .addAllExplanationMentions(Wire.mentions(explanation))
                .setFault(redact(model.getFault()));
        if (model.hasLoadTest()) {
            model.getLoadTestBuilder().setFailure(redact(model.getLoadTest().getFailure()));
        }
        if (model.hasCopy()) {
            model.getCopyBuilder().setProblem(redact(model.getCopy().getProblem()));
        }
    }

    private static void redact(WorkerStatus.Builder worker, Viewer viewer) {
        clearSources(worker);
        worker.setExcluded(redact(worker.getExcluded()));
        if (worker.hasChecks()) {
            worker.getChecksBuilder().setDispute(redact(worker.getChecks().getDispute()));
        }
        if (!viewer.seesAddressOf(worker.getHello().getWorkerId())) {
            worker.getHelloBuilder().clearEndpoint();
        }
        // A failed download names its source, so an owner's reports are redacted too.
        Stream.of(worker.getShardsBuilderList(), worker.getPrefetchesBuilderList())
                .flatMap(List::stream)
                .forEach(AddressRedactor::redact);
    }

    /** The sources of a shard are the addresses of other workers and of publishers. */
    static void clearSources(WorkerStatus.Builder worker) {
        for (var shard : worker.getAssignedBuilderList()) {
            shard.clearSources();
            if (shard.hasDraft()) {
                shard.getDraftBuilder().clearSources();
            }
        }
    }

    private static void redact(ShardReport.Builder shard) {
        shard.setFailure(redact(shard.getFailure()))
                .setDraftProblem(redact(shard.getDraftProblem()))
                .setProjectorProblem(redact(shard.getProjectorProblem()));
        if (shard.hasLoadTest()) {
            shard.getLoadTestBuilder().setFailure(redact(shard.getLoadTest().getFailure()));
        }
    }
}
