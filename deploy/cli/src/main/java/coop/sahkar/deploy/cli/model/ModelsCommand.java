package coop.sahkar.deploy.cli.model;

import com.google.common.primitives.Booleans;
import coop.sahkar.base.HumanFormat;
import coop.sahkar.base.ModelNames;
import coop.sahkar.base.files.FileErrors;
import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.base.process.XdgFolders;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.ModelInfo;
import coop.sahkar.deploy.cli.admin.StatusReport;
import coop.sahkar.deploy.cli.connect.OperatorOptions;
import coop.sahkar.deploy.cli.connect.ReasonOption;
import coop.sahkar.deploy.cli.help.ActionHelp;
import coop.sahkar.deploy.cli.support.Json;
import coop.sahkar.deploy.cli.support.OutputOption;
import coop.sahkar.deploy.cli.support.Subcommand;
import coop.sahkar.deploy.cli.support.TimeSpan;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.governance.SettingParser;
import coop.sahkar.model.capacity.Candidate;
import coop.sahkar.model.capacity.Fits;
import coop.sahkar.model.capacity.ModelStates;
import coop.sahkar.model.capacity.Moves;
import coop.sahkar.model.capacity.Outages;
import coop.sahkar.model.capacity.WellKnownModels;
import coop.sahkar.model.store.publish.ModelOrigin;
import coop.sahkar.model.store.publish.StoredCopy;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.DefaultParameter;
import coop.sahkar.proto.ModelDefaults;
import coop.sahkar.proto.v1.ChangeDefaultsRequest;
import coop.sahkar.proto.v1.GiveNoticeReply;
import coop.sahkar.proto.v1.GiveNoticeRequest;
import coop.sahkar.proto.v1.ModelCoverage;
import coop.sahkar.proto.v1.ModelFit;
import coop.sahkar.proto.v1.ModelState;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.proto.v1.SetContextLengthReply;
import coop.sahkar.proto.v1.SetContextLengthRequest;
import coop.sahkar.proto.v1.SetDraftModelReply;
import coop.sahkar.proto.v1.SetDraftModelRequest;
import coop.sahkar.proto.v1.SetPinnedRequest;
import java.io.File;
import java.io.IOException;
import java.nio.file.Path;
import java.time.Instant;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.Set;
import java.util.function.Function;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;

/** {@code sahkar models}. */
@Command(
        name = "models",
        description = {
            "List, pin or remove models, or see what else would fit.",
            "",
            "A pool may offer more models than fit at once. A request loads its model, and idle models give way, least recently used first. A pinned model stays loaded.",
            "",
            OperatorOptions.AUTH_HELP,
            "Listing needs no key, and shows why a model is not ready.",
            ""
        },
        footer = {
            "",
            "Examples:",
            "  sahkar models",
            "  sahkar models --json | jq -r '.[] | select(.ready) | .id'",
            "  sahkar models --coordinator pool.example:7311",
            "  sahkar models fit hf.co/USER/REPO:Q4_K_M      would it fit?",
            "  sahkar models pin large-model                 keep it loaded",
            "  sahkar models disk                            what takes the space?",
            "  sahkar models rm old-model                    as soon as the policy allows",
            "  sahkar models withdraw old-model --notice 30d",
            "  sahkar models keep old-model                  cancel the withdrawal",
            "  sahkar models context large-model 128k        set the context length",
            "  sahkar models defaults large-model            show its defaults",
            "  sahkar models defaults large-model --file     use its file's sampling",
            "  sahkar models defaults large-model temperature=0.6 reasoning_budget=4k",
            "  sahkar models draft large-model small-model   set the draft model",
            "  sahkar models draft large-model --none        use no draft model",
            "  sahkar models draft large-model --auto        let the pool choose it again"
        })
public final class ModelsCommand extends Subcommand {
    /** The list does not wait long for the plans below it. */
    private static final int LIST_FITS_TIMEOUT_SECONDS = 15;

    enum Action {
        @ActionHelp("List the models, and why one is not ready.")
        LIST,
        @ActionHelp(
                value = {
                    "Show which models would fit, and how fast.",
                    "MODEL is a well-known or published model, or a file or a hub model as for 'sahkar publish'; only its header is read. CONTEXT is a context length, such as 32k."
                },
                parameters = "[MODEL] [CONTEXT]")
        FIT,
        @ActionHelp("Show each model's disk space on each machine.")
        DISK,
        @ActionHelp(value = "Keep a model loaded.", parameters = "MODEL", options = "--reason")
        PIN,
        @ActionHelp(
                value = "Let an idle model give way to others again.",
                parameters = "MODEL",
                options = "--reason")
        UNPIN,
        @ActionHelp(
                value = {
                    "Remove a model, with notice to its users.",
                    "A home pool removes a model at once. Elsewhere it is withdrawn with advance notice: until the deadline, model lists and responses warn its users; after it, new requests are rejected and running ones get ten minutes to finish. The policy setting pool.withdrawal_notice_seconds is the minimum notice. A model that has never run is removed at once, and so is one that a home pool is still adding. The other versions of its name go with it. Every machine then deletes its layers, but never a publisher's own file."
                },
                parameters = "MODEL",
                options = "--notice --reason",
                aliases = {"withdraw", "remove"})
        RM,
        @ActionHelp(
                value = "Cancel a model's withdrawal.",
                parameters = "MODEL",
                options = "--reason")
        KEEP,
        @ActionHelp(
                value = {
                    "Override the pool's choice of a draft model.",
                    "A draft model, for speculative decoding, is a small published model of any family. It runs next to the large model's first layers if that worker has spare memory, and proposes draft tokens, so that one round trip through the workers yields several tokens. The large model verifies every draft token, so the output remains its own. The pool chooses one where workers are far apart; one that you set runs everywhere."
                },
                parameters = "MODEL [DRAFT-MODEL]",
                options = "--none --auto --reason")
        DRAFT,
        @ActionHelp(
                value = {
                    "Set a model's context length, such as 32k.",
                    "A model's own context length replaces the policy setting pool.max_session_positions for it. To raise it, workers with enough memory reload the model with larger KV caches."
                },
                parameters = "MODEL [TOKENS]",
                options = "--none --reason")
        CONTEXT,
        @ActionHelp(
                value = {
                    "Show or set a model's sampling defaults.",
                    "A model's defaults apply to the parameters that a request omits, in every API. A new model has the sampling values of its file. An operator can set temperature, top_k, top_p, min_p, typical_p, repetition_penalty, frequency_penalty, presence_penalty, penalty_window, xtc_probability, xtc_threshold, samplers, reasoning_budget and enable_thinking (on or off); NAME=default removes such a value."
                },
                parameters = "MODEL [NAME=VALUE...]",
                options = "--file --none --reason")
        DEFAULTS,
        @ActionHelp(
                value = {
                    "Delete a coordinator's copy of a forgotten model.",
                    "A coordinator keeps its copy of a model that the pool has forgotten, as after a restore. On its machine, the list shows such copies; 'sahkar publish' adopts one, and discard deletes it."
                },
                parameters = "MODEL")
        DISCARD,
        REMOVE,
        WITHDRAW
    }

    @Mixin private ReasonOption reason = new ReasonOption();
    @Mixin private OperatorOptions operator = new OperatorOptions(reason::text);

    @Parameters(index = "0", paramLabel = "ACTION", arity = "0..1", defaultValue = "list")
    private Action action = Action.LIST;

    @Parameters(index = "1", paramLabel = "MODEL", arity = "0..1", defaultValue = "")
    private String model = "";

    @Parameters(index = "2..*", paramLabel = "VALUE")
    private List<String> values = List.of();

    @Option(
            names = "--none",
            description =
                    "draft: use no draft model. context: use the policy's limit. defaults: remove all, including the file's.")
    private boolean none;

    @Option(names = "--auto", description = "draft: let the pool choose the draft model.")
    private boolean automatic;

    @Option(
            names = "--file",
            description = "defaults: use the file's sampling values instead of an operator's.")
    private boolean file;

    @Option(
            names = {"--notice", "--in"},
            paramLabel = "TIME",
            converter = TimeSpan.Converter.class,
            description =
                    "rm: time until the withdrawal, such as 12h or 30d. Default: the policy's minimum notice.")
    private @Nullable TimeSpan delay;

    @Mixin private OutputOption output = new OutputOption();

    @Override
    public Integer call() throws IOException, InterruptedException {
        if (action != Action.DEFAULTS && (file || values.size() > 1)) {
            throw new CommandFailure(
                    ExitCode.USAGE, "Only defaults takes several values, or --file; see --help.");
        }
        if (action != Action.DRAFT
                && action != Action.DEFAULTS
                && action != Action.CONTEXT
                && (none || (action != Action.FIT && !value().isEmpty()))) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "Only draft, context and defaults take a value, or --none, and fit a context length; see --help.");
        }
        if (automatic && action != Action.DRAFT) {
            throw new CommandFailure(ExitCode.USAGE, "Only draft takes --auto; see --help.");
        }
        return switch (action) {
            case LIST -> list();
            case DISK -> disk();
            case RM, REMOVE, WITHDRAW -> remove();
            case KEEP -> updateWithdrawal(true);
            case DRAFT -> setDraftModel();
            case CONTEXT -> setContextLength();
            case DEFAULTS -> defaults();
            case PIN -> setPinned(true);
            case UNPIN -> setPinned(false);
            case FIT -> fit();
            case DISCARD -> discard();
        };
    }

    private void requireModel() {
        if (model.isEmpty()) {
            throw new CommandFailure(
                    ExitCode.USAGE, "Specify the model; 'sahkar models' lists them.");
        }
    }

    private String value() {
        return values.isEmpty() ? "" : values.getFirst();
    }

    private int defaults() {
        requireModel();
        ChangeDefaultsRequest request =
                ChangeDefaultsRequest.newBuilder()
                        .setModel(model)
                        .putAllChanges(defaultsChanges())
                        .build();
        String name =
                request.getChangesCount() == 0
                        ? model
                        : operator.call(stub -> stub.changeDefaults(request)).getModelId();
        List<ModelCoverage> found =
                ModelNames.match(
                        name,
                        operator.status().getModelsList(),
                        ModelCoverage::getModelId,
                        one -> !one.getNameIsTaken());
        if (found.size() != 1) {
            throw new CommandFailure(
                    ExitCode.MODEL_NOT_FOUND,
                    found.isEmpty()
                            ? "No such model is published; 'sahkar models' lists them."
                            : "Several models have this name; use the id of one.");
        }
        DefaultsReport report = new DefaultsReport(model, found.getFirst().getDefaults());
        Map<String, Object> fields =
                new LinkedHashMap<>(Map.of("id", found.getFirst().getModelId()));
        fields.putAll(report.fields());
        output.print(out(), () -> fields, report::text);
        return ExitCode.OK;
    }

    private Map<String, String> defaultsChanges() {
        if (none && file) {
            throw new CommandFailure(ExitCode.USAGE, "Use either --file or --none.");
        }
        Map<String, String> changes =
                new LinkedHashMap<>(none || file ? ModelDefaults.removeAll() : Map.of());
        if (file) {
            changes.put(ModelDefaults.FILE, "on");
            changes.remove(DefaultParameter.REASONING_BUDGET.wireName());
            changes.remove(DefaultParameter.ENABLE_THINKING.wireName());
        }
        for (String setting : values) {
            int equals = setting.indexOf('=');
            if (equals < 1) {
                throw new CommandFailure(
                        ExitCode.USAGE,
                        "'%s' is not NAME=VALUE, such as temperature=0.6; see --help for that, --file and --none."
                                .formatted(setting));
            }
            changes.put(setting.substring(0, equals), setting.substring(equals + 1));
        }
        return changes;
    }

    private int setPinned(boolean pinned) {
        requireModel();
        SetPinnedRequest request =
                SetPinnedRequest.newBuilder().setModel(model).setPinned(pinned).build();
        String id = operator.call(stub -> stub.setPinned(request)).getModelId();
        output.print(
                out(),
                () -> Json.object("id", id, "pinned", pinned),
                () ->
                        id
                                + (pinned
                                        ? " stays loaded."
                                        : " is loaded on demand, and gives way when it is idle."));
        return ExitCode.OK;
    }

    private Path dataFolder() {
        return Objects.requireNonNullElseGet(
                operator.pool().data(), () -> XdgFolders.data(System.getenv()));
    }

    private Path copiesFolder() {
        return dataFolder().resolve(StoredCopy.PARENT);
    }

    /** The model that this machine's home pool is still adding, if the command is for that pool. */
    private Optional<PendingModel> pendingModel() throws IOException {
        return PendingModel.read(dataFolder()).filter(_ -> operator.pool().usesDefaultAddresses());
    }

    private int disk() {
        PoolStatus status = operator.status();
        if (status.getAnonymized()) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "Only members see the machines' disks; sign in with 'sahkar join LINK', or use --key.");
        }
        DiskUsage usage = new DiskUsage(status, copiesFolder());
        output.print(out(), usage::fields, usage::text);
        return ExitCode.OK;
    }

    private int discard() {
        requireModel();
        Set<String> published = modelIds(operator.status());
        StoredCopy copy =
                StoredCopy.findUnpublished(copiesFolder(), model)
                        .filter(found -> !published.contains(found.modelId()))
                        .orElseThrow(() ->
                                new CommandFailure(
                                        ExitCode.MODEL_NOT_FOUND,
                                        "%s has no unpublished copy of %s. Run this on the coordinator's machine, with its --data; a published model is removed with 'sahkar models withdraw'."
                                                .formatted(copiesFolder(), model)));
        long bytes = copy.bytes();
        try {
            copy.delete();
        } catch (IOException e) {
            throw new CommandFailure(
                    ExitCode.FAILED,
                    "%s cannot be deleted (%s). Run this as the user who owns that folder."
                            .formatted(copy.folder(), FileErrors.reason(e)),
                    e);
        }
        output.print(
                out(),
                () -> Json.object("id", copy.modelId(), "deleted_bytes", bytes),
                () ->
                        "Deleted the copy of %s (%s)."
                                .formatted(copy.shortId(), ByteSizes.format(bytes)));
        return ExitCode.OK;
    }

    private static Set<String> modelIds(PoolStatus status) {
        return status.getModelsList().stream()
                .map(ModelCoverage::getModelId)
                .collect(Collectors.toSet());
    }

    private String unpublishedCopies(PoolStatus status) {
        Set<String> published = modelIds(status);
        String lines =
                StoredCopy.unpublished(copiesFolder()).stream()
                        .filter(copy -> !published.contains(copy.modelId()))
                        .map(copy -> copy.advice() + "\n")
                        .collect(Collectors.joining());
        return lines.isEmpty() ? "" : "\n" + lines;
    }

    private int fit() throws InterruptedException {
        int tokens =
                value().isEmpty()
                        ? 0
                        : parseContext()
                                .orElseThrow(() ->
                                        new CommandFailure(
                                                ExitCode.USAGE,
                                                "Specify a context length such as 32768 or 32k."));
        FitClient planner = planner(operator.status());
        List<ModelFit> fits =
                model.isEmpty() ? planner.wellKnown() : List.of(fitOne(planner, tokens));
        output.print(
                out(),
                () -> fits.stream().map(Fits::fields).toList(),
                () -> FitTable.of(fits, planner.status()));
        return ExitCode.OK;
    }

    private FitClient planner(PoolStatus status) {
        return new FitClient(
                operator.pool().addresses(),
                operator.transport(),
                operator.keys(),
                status,
                this::note);
    }

    private ModelFit fitOne(FitClient planner, int tokens) throws InterruptedException {
        boolean published =
                !new File(model).isFile()
                        && !ModelNames.match(
                                        model,
                                        planner.status().getModelsList(),
                                        ModelCoverage::getModelId,
                                        _ -> true)
                                .isEmpty();
        Optional<Candidate> known =
                WellKnownModels.find(model)
                        .filter(found -> !published && !found.reference().equals(model));
        known.ifPresent(found -> note("Publish it as " + found.reference()));
        if (known.isPresent() && tokens == 0) { // The list needs no key.
            Optional<ModelFit> listed =
                    planner.wellKnown().stream()
                            .filter(fit -> fit.getName().equalsIgnoreCase(model))
                            .findFirst();
            if (listed.isPresent()) {
                return listed.get();
            }
        }
        if (published || known.isPresent()) {
            return planner.fit(model, tokens)
                    .orElseThrow(() ->
                            new CommandFailure(
                                    ExitCode.FAILED,
                                    "Only the planner can check a published model; specify its file instead."));
        }
        try (ModelOrigin origin = ModelLocator.open(model, System.getenv(), _ -> {})) {
            return planner.fit(MemoryEstimate.inspect(origin, ""), tokens).toBuilder()
                    .setReference(model)
                    .build();
        }
    }

    private OptionalInt parseContext() {
        return SettingParser.parseTokens(value().replaceAll("[,_\\s]", "")).stream()
                .filter(tokens -> tokens > 0)
                .findFirst();
    }

    private int setDraftModel() {
        requireModel();
        if (Booleans.countTrue(none, automatic, !value().isEmpty()) != 1) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "Specify the draft model for %s, or use --none or --auto.".formatted(model));
        }
        SetDraftModelRequest request =
                SetDraftModelRequest.newBuilder()
                        .setModel(model)
                        .setDraftModel(value())
                        .setAutomatic(automatic)
                        .build();
        SetDraftModelReply reply = operator.call(stub -> stub.setDraftModel(request));
        String draftModelId = reply.getDraftModelId();
        output.print(
                out(),
                () -> Json.object("id", reply.getModelId(), "draft_model", draftModelId),
                () ->
                        automatic
                                ? "The pool chooses the draft model for %s."
                                        .formatted(reply.getModelId())
                                : none
                                        ? "%s no longer has a draft model."
                                                .formatted(reply.getModelId())
                                        : "%s is the draft model for %s on workers with memory for both; 'sahkar status' shows which."
                                                .formatted(draftModelId, reply.getModelId()));
        return ExitCode.OK;
    }

    private int setContextLength() {
        requireModel();
        OptionalInt tokens = parseContext();
        if (none ? !value().isEmpty() : tokens.isEmpty()) {
            throw new CommandFailure(
                    ExitCode.USAGE,
                    "Specify the context length of %s, such as 32768 or 32k, or use --none."
                            .formatted(model));
        }

        SetContextLengthRequest request =
                SetContextLengthRequest.newBuilder()
                        .setModel(model)
                        .setTokens(tokens.orElse(0))
                        .build();
        SetContextLengthReply reply = operator.call(stub -> stub.setContextLength(request));
        output.print(
                out(),
                () -> Json.object("id", reply.getModelId(), "context_length", reply.getTokens()),
                () ->
                        none
                                ? "%s has the policy's context length."
                                        .formatted(reply.getModelId())
                                : "%s has a context of %d tokens if its workers have the memory; 'sahkar models' shows the result."
                                        .formatted(reply.getModelId(), reply.getTokens()));
        return ExitCode.OK;
    }

    /**
     * Also takes back a model that {@code sahkar home} is adding, even while the pool is stopped.
     */
    private int remove() throws IOException {
        requireModel();
        PendingModel pending = pendingModel().filter(one -> one.resembles(model)).orElse(null);
        if (pending == null) {
            return updateWithdrawal(false);
        }
        List<ModelCoverage> published = publishedIfRunning();
        List<ModelCoverage> named =
                ModelNames.match(model, published, ModelCoverage::getModelId, _ -> true);
        if (pending.isReference(model)
                || named.isEmpty()
                || named.stream().anyMatch(ModelCoverage::getFirstLoad)) {
            PendingModel.delete(dataFolder());
        }
        if (!named.isEmpty()) {
            return updateWithdrawal(false);
        }
        published.stream()
                .filter(one ->
                        one.getFirstLoad() && pending.resembles(ModelNames.of(one.getModelId())))
                .map(one -> GiveNoticeRequest.newBuilder().setModel(one.getModelId()).build())
                .forEach(request -> operator.call(stub -> stub.giveNotice(request)));
        output.print(
                out(),
                () -> Json.object("cancelled", pending.reference()),
                () -> "Stopped adding %s.".formatted(pending.reference()));
        return ExitCode.OK;
    }

    private List<ModelCoverage> publishedIfRunning() {
        try {
            return operator.status().getModelsList();
        } catch (CommandFailure failure) {
            if (failure.exitCode() != ExitCode.UNREACHABLE) {
                throw failure;
            }
            return List.of();
        }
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
                                ? notice.getModelId() + " will not be withdrawn."
                                : notice.getGoneAtMillis() <= operator.status().getUnixMillis()
                                        ? "Removed %s. Every machine deletes its layers once running responses have ended."
                                                .formatted(ModelNames.of(notice.getModelId()))
                                        : "%s takes no new requests from %s on."
                                                .formatted(notice.getModelId(), withdrawnAt));
        return ExitCode.OK;
    }

    private int list() throws IOException {
        String adding =
                pendingModel()
                        .map(one ->
                                "\n%1$s is still being added; 'sahkar models rm %1$s' stops that.\n"
                                        .formatted(one.reference()))
                        .orElse("");
        List<ModelInfo> models;
        try (InferenceClient client = operator.client()) {
            models = client.models();
        }
        PoolStatus status = operator.status();
        Map<String, ModelCoverage> coverage = new HashMap<>();
        status.getModelsList().forEach(one -> coverage.put(one.getModelId(), one));
        Function<ModelInfo, ModelCoverage> details =
                one -> coverage.getOrDefault(one.id(), ModelCoverage.getDefaultInstance());
        output.print(
                out(),
                () -> models.stream().map(one -> fields(one, details.apply(one))).toList(),
                () ->
                        (models.isEmpty()
                                        ? "No models yet; publish one with 'sahkar publish FILE.gguf'.\n"
                                        : table(models, details, status))
                                + adding
                                + unpublishedCopies(status)
                                + suggestions(status));
        return ExitCode.OK;
    }

    /** The well-known models would bury those that the pool has. */
    private String suggestions(PoolStatus status) {
        if (status.getWorkersCount() == 0) {
            return "";
        }
        return "\n"
                + (status.getModelsCount() > 0
                        ? "'sahkar models fit' shows what else would fit, and 'sahkar models disk' what takes the space.\n"
                        : FitTable.of(
                                planner(status).wellKnown(LIST_FITS_TIMEOUT_SECONDS), status));
    }

    private static String table(
            List<ModelInfo> models, Function<ModelInfo, ModelCoverage> details, PoolStatus status) {
        Table table = new Table("MODEL", "KIND", "TYPE", "SIZE", "LAYERS", "CONTEXT", "STATE");
        StringBuilder explanations = new StringBuilder();
        for (ModelInfo model : models) {
            ModelCoverage coverage = details.apply(model);
            table.row(
                    StatusReport.label(model.id(), coverage.getNameIsTaken()),
                    model.architecture(),
                    model.quantization(),
                    ByteSizes.format(model.fileBytes()),
                    model.blockCount(),
                    model.contextLength(),
                    state(model, coverage));
            if (ModelStates.hasReducedContext(coverage)) {
                explanations.append(
                        "%s: %s\n"
                                .formatted(model.name(), MemoryEstimate.reducedContext(coverage)));
            }
            new DefaultsReport(
                            coverage.getNameIsTaken() ? model.id() : model.name(),
                            coverage.getDefaults())
                    .summary()
                    .forEach(line -> explanations.append("%s: %s\n".formatted(model.name(), line)));
            ModelStates.loadTestMemory(coverage)
                    .ifPresent(
                            test -> explanations.append("%s: %s\n".formatted(model.name(), test)));
            Moves.describe(coverage)
                    .ifPresent(
                            move -> explanations.append("%s: %s\n".formatted(model.name(), move)));
            if (!coverage.getCopy().getProblem().isEmpty()) {
                explanations.append(
                        "%s: the coordinator keeps no copy: %s.\n"
                                .formatted(model.name(), coverage.getCopy().getProblem()));
            }
            if (!model.ready()
                    && !model.explanation().isEmpty()
                    && !ModelStates.isUnloaded(coverage)) {
                explanations
                        .append(model.name())
                        .append(": ")
                        .append(model.explanation())
                        .append(
                                coverage.getState() == ModelState.MODEL_STATE_UNAVAILABLE
                                        ? Outages.absences(status, !status.getAnonymized())
                                        : "")
                        .append('\n');
            }
        }
        return table + (explanations.isEmpty() ? "" : "\n" + explanations);
    }

    private static String state(ModelInfo model, ModelCoverage coverage) {
        String notReady =
                model.missing().isEmpty()
                        ? "not ready"
                        : "missing layers " + HumanFormat.blocks(model.missing());
        return (model.ready() ? "ready" : StatusReport.pendingState(coverage).orElse(notReady))
                + (model.vision() ? ", reads images" : "")
                + (coverage.getPinned() ? ", pinned" : "")
                + (coverage.getNameIsTaken() ? ", by id only" : "")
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

    private static Map<String, Object> fields(ModelInfo model, ModelCoverage coverage) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put("id", model.id());
        fields.put("name", model.name());
        fields.put("architecture", model.architecture());
        fields.put("quantization", model.quantization());
        fields.put("file_bytes", model.fileBytes());
        fields.put("block_count", model.blockCount());
        fields.put("context_length", model.contextLength());
        fields.put("wanted_context", Math.max(model.contextLength(), coverage.getWantedContext()));
        fields.put(
                "context_missing_bytes",
                ModelStates.hasReducedContext(coverage) ? coverage.getContextMissingBytes() : 0);
        fields.put("ready", model.ready());
        // The status may come from a coordinator that does not list the model yet.
        boolean onlyKnownReady = model.ready() && coverage.getModelId().isEmpty();
        fields.put(
                "state",
                ModelStates.label(
                        onlyKnownReady ? ModelState.MODEL_STATE_READY : coverage.getState()));
        fields.put("pinned", coverage.getPinned());
        fields.put("vision", model.vision());
        fields.put("needed_bytes", coverage.getNeededBytes());
        fields.put(
                "missing_blocks",
                model.missing().stream().map(span -> List.of(span.first(), span.end())).toList());
        fields.put("explanation", model.explanation());
        fields.put("move", Moves.fields(coverage));
        fields.put("published_at", model.publishedAt().toString());
        fields.put("withdrawn_at", model.withdrawnAt().map(Instant::toString).orElse(null));
        fields.put("draft_model", model.draftModel().orElse(null));
        fields.putAll(new DefaultsReport(model.name(), coverage.getDefaults()).fields());
        return fields;
    }
}
