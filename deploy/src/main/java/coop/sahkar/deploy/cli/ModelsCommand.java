package coop.sahkar.deploy.cli;

import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.ModelInfo;
import coop.sahkar.deploy.terminal.HumanFormat;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.proto.v1.GiveNoticeReply;
import coop.sahkar.proto.v1.GiveNoticeRequest;
import coop.sahkar.proto.v1.SetDraftModelReply;
import coop.sahkar.proto.v1.SetDraftModelRequest;
import java.time.Instant;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code sahkar models}. */
@Command(
        name = "models",
        description = {
            "List the models of the pool, and what keeps one from being ready; withdraw one; or have a small one guess for a large one.",
            "",
            "A model is withdrawn with notice: until then lists and answers tell its users, from then on it takes no new requests, and answers under way have ten minutes. The policy's pool.withdrawal_notice_seconds says how long a notice is at least.",
            "",
            "A draft model is a small published model with the same tokens as a large one, mostly of the same family. It runs beside the large one's first blocks, where the worker has memory left, and guesses what the large one will say: then one trip through the workers brings several tokens. The large one checks every guess, so answers stay its own.",
            "",
            OperatorOptions.AUTH_HELP,
            "To look, no key is needed.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar models",
            "  sahkar models --json | jq -r '.[] | select(.ready) | .id'",
            "  sahkar models --coordinator pool.example:7311",
            "  sahkar models withdraw old-model              as soon as the policy allows",
            "  sahkar models withdraw old-model --in 30d",
            "  sahkar models keep old-model                  it stays after all",
            "  sahkar models draft large-model small-model   the small one guesses for the large one",
            "  sahkar models draft large-model --none        nobody does any more"
        })
final class ModelsCommand extends Subcommand {
    enum Action {
        LIST,
        WITHDRAW,
        KEEP,
        DRAFT
    }

    @Mixin private OperatorOptions operator = new OperatorOptions();

    @Parameters(
            index = "0",
            paramLabel = "ACTION",
            arity = "0..1",
            defaultValue = "list",
            description = "list (the default), withdraw, keep or draft.")
    private Action action = Action.LIST;

    @Parameters(
            index = "1",
            paramLabel = "MODEL",
            arity = "0..1",
            defaultValue = "",
            description = "withdraw, keep, draft: the model's name, or its id.")
    private String model = "";

    @Parameters(
            index = "2",
            paramLabel = "SMALL",
            arity = "0..1",
            defaultValue = "",
            description = "draft: the small model that guesses for it, by name or id.")
    private String draftModel = "";

    @Option(names = "--none", description = "draft: no model guesses for it any more.")
    private boolean none;

    @Option(
            names = "--in",
            paramLabel = "TIME",
            converter = TimeSpan.Converter.class,
            description =
                    "withdraw: how long from now, such as 12h or 30d. Default: the notice that the policy promises.")
    private @Nullable TimeSpan delay;

    @Mixin private OutputOption output = new OutputOption();

    @Override
    public Integer call() {
        if (action != Action.DRAFT && (none || !draftModel.isEmpty())) {
            throw new CommandFailure(
                    ExitCode.USAGE, "Only draft takes a second model, or --none; see --help.");
        }
        return switch (action) {
            case LIST -> list();
            case WITHDRAW -> updateWithdrawal(false);
            case KEEP -> updateWithdrawal(true);
            case DRAFT -> setDraftModel();
        };
    }

    private void requireModel() {
        if (model.isEmpty()) {
            throw new CommandFailure(
                    ExitCode.USAGE, "Name the model; 'sahkar models' lists what there is.");
        }
    }

    private int setDraftModel() {
        requireModel();
        if (none != draftModel.isEmpty()) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "Name the small model that guesses for %s, or say --none.".formatted(model));
        }
        SetDraftModelRequest request =
                SetDraftModelRequest.newBuilder().setModel(model).setDraftModel(draftModel).build();
        SetDraftModelReply reply = operator.call(stub -> stub.setDraftModel(request));
        String draftModelId = reply.getDraftModelId();
        output.print(
                out(),
                () -> Json.object("id", reply.getModelId(), "draft_model", draftModelId),
                () ->
                        none
                                ? "No model guesses for %s any more.".formatted(reply.getModelId())
                                : "%s guesses for %s, where a worker has room for both; 'sahkar status' shows where."
                                        .formatted(draftModelId, reply.getModelId()));
        return ExitCode.OK;
    }

    private int updateWithdrawal(boolean cancel) {
        requireModel();
        GiveNoticeRequest.Builder request =
                GiveNoticeRequest.newBuilder().setModel(model).setStays(cancel);
        if (delay != null) {
            request.setInMillis(delay.millis());
        }
        GiveNoticeReply notice = operator.call(stub -> stub.giveNotice(request.build()));
        String withdrawnAt = cancel ? "" : HumanFormat.timestamp(notice.getGoneAtMillis());
        output.print(
                out(),
                () -> Json.object("id", notice.getModelId(), "withdrawn_at", withdrawnAt),
                () ->
                        cancel
                                ? notice.getModelId() + " stays."
                                : "%s takes no new requests from %s on."
                                        .formatted(notice.getModelId(), withdrawnAt));
        return ExitCode.OK;
    }

    private int list() {
        List<ModelInfo> models;
        try (InferenceClient client = operator.client()) {
            models = client.models();
        }
        output.print(
                out(),
                () -> models.stream().map(ModelsCommand::fields).toList(),
                () ->
                        models.isEmpty()
                                ? "No models yet; publish one with 'sahkar publish FILE.gguf'."
                                : table(models));
        return ExitCode.OK;
    }

    private static String table(List<ModelInfo> models) {
        Table table = new Table("MODEL", "KIND", "TYPE", "SIZE", "BLOCKS", "CONTEXT", "STATE");
        StringBuilder explanations = new StringBuilder();
        for (ModelInfo model : models) {
            table.row(
                    model.name(),
                    model.architecture(),
                    model.quantization(),
                    HumanFormat.bytes(model.fileBytes()),
                    model.blockCount(),
                    model.contextLength(),
                    state(model));
            if (!model.ready() && !model.explanation().isEmpty()) {
                explanations
                        .append(model.name())
                        .append(": ")
                        .append(model.explanation())
                        .append('\n');
            }
        }
        return table + (explanations.isEmpty() ? "" : "\n" + explanations);
    }

    private static String state(ModelInfo model) {
        String readiness =
                model.ready() ? "ready" : "lacks blocks " + HumanFormat.blocks(model.missing());
        return readiness
                + model.draftModel()
                        .map(id -> ", draft model " + StatusReport.modelName(id))
                        .orElse("")
                + model.withdrawnAt()
                        .map(time ->
                                ", withdrawn from "
                                        + HumanFormat.timestamp(time.toEpochMilli())
                                        + " on")
                        .orElse("");
    }

    private static Map<String, Object> fields(ModelInfo model) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("id", model.id());
        fields.put("name", model.name());
        fields.put("architecture", model.architecture());
        fields.put("quantization", model.quantization());
        fields.put("file_bytes", model.fileBytes());
        fields.put("block_count", model.blockCount());
        fields.put("context_length", model.contextLength());
        fields.put("ready", model.ready());
        fields.put(
                "missing_blocks",
                model.missing().stream().map(span -> List.of(span.first(), span.end())).toList());
        fields.put("explanation", model.explanation());
        fields.put("published_at", model.publishedAt().toString());
        fields.put("withdrawn_at", model.withdrawnAt().map(Instant::toString).orElse(null));
        fields.put("draft_model", model.draftModel().orElse(null));
        return fields;
    }
}
