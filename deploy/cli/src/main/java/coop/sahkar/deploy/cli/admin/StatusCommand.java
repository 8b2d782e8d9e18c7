package coop.sahkar.deploy.cli.admin;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.ApiKeyOption;
import coop.sahkar.deploy.cli.connect.MemberAccess;
import coop.sahkar.deploy.cli.connect.PoolCalls;
import coop.sahkar.deploy.cli.connect.PoolDataOptions;
import coop.sahkar.deploy.cli.help.CommonOptions;
import coop.sahkar.deploy.cli.member.MemberNotices;
import coop.sahkar.deploy.cli.support.OutputOption;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.model.capacity.StatusFields;
import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.v1.ListModelsRequest;
import coop.sahkar.proto.v1.ModelStatus;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.WorkerStatus;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;

/** {@code sahkar status}. */
@Command(
        name = "status",
        description = {
            "Show the pool's workers, models, queue and problems.",
            "",
            "Prints a summary that fits one screen. -v lists every worker and model, and adds addresses, draft models, the prefix cache, latencies, repairs and audits.",
            "",
            "[guest] marks a guest's machine. A model that needs @anyone has no route without such machines; members reach it with 'sahkar chat --served-by @anyone'.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar status",
            "  sahkar status -v",
            "  sahkar status --json",
            "  watch sahkar status --coordinator pool.example:7311"
        })
@CommonOptions("--coordinator --verbose --json")
public final class StatusCommand extends Subcommand {
    private static final int TIMEOUT_SECONDS = 15;

    @Mixin private PoolDataOptions pool = new PoolDataOptions();
    @Mixin private ApiKeyOption key = new ApiKeyOption();

    @Mixin private OutputOption output = new OutputOption();

    @Override
    public Integer call() {
        MemberAccess access = new MemberAccess(pool, key.value());
        PoolStatus status = access.status();
        if (status.getAnonymized()) {
            note(
                    "This pool hides details of others' machines from callers without a member's API key (SAHKAR_API_KEY).");
        }
        Set<String> needAnyone =
                status.getWorkersList().stream().anyMatch(WorkerStatus::getGuest)
                        ? modelsThatNeedAnyone(access.key())
                        : Set.of();
        output.print(
                out(),
                () -> fields(status, needAnyone),
                () ->
                        isVerbose()
                                ? StatusReport.details(status, needAnyone)
                                : StatusSummary.of(status, needAnyone));
        MemberNotices.fetch(pool, key.value()).forEach(this::note);
        return ExitCode.OK;
    }

    private static Map<String, Object> fields(PoolStatus status, Set<String> needAnyone) {
        Map<String, Object> fields = new LinkedHashMap<>(StatusFields.of(status));
        fields.put("needs_anyone", List.copyOf(needAnyone));
        return fields;
    }

    private Set<String> modelsThatNeedAnyone(String apiKey) {
        try {
            return PoolCalls.callFirst(
                            pool.addresses(),
                            pool.transport(),
                            channel ->
                                    ModelsGrpc.newBlockingStub(channel)
                                            .withInterceptors(PoolCalls.withKey(apiKey))
                                            .withDeadlineAfter(TIMEOUT_SECONDS, TimeUnit.SECONDS)
                                            .list(ListModelsRequest.getDefaultInstance()),
                            (address, failure) ->
                                    "The coordinator at %s did not list its models: %s."
                                            .formatted(address, SpokenStatus.of(failure)))
                    .getModelsList()
                    .stream()
                    .filter(ModelStatus::getNeedsAnyone)
                    .map(ModelStatus::getModelId)
                    .collect(Collectors.toCollection(TreeSet::new));
        } catch (CommandFailure failure) {
            note(String.valueOf(failure.getMessage()));
            return Set.of();
        }
    }
}
