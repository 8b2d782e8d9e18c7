package coop.sahkar.worker.headservice;

import coop.sahkar.proto.Problem;
import coop.sahkar.proto.ReasoningBudgets;
import coop.sahkar.proto.ReasoningPhase;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.DetokenizeReply;
import coop.sahkar.proto.v1.DetokenizeRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.HeadGrpc;
import coop.sahkar.proto.v1.HeadProbe;
import coop.sahkar.proto.v1.HeadProbeAnswer;
import coop.sahkar.proto.v1.RunRequest;
import coop.sahkar.proto.v1.Started;
import coop.sahkar.proto.v1.StopReply;
import coop.sahkar.proto.v1.StopRequest;
import coop.sahkar.proto.v1.TokenizeReply;
import coop.sahkar.proto.v1.TokenizeRequest;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.PromptImages;
import coop.sahkar.worker.prompt.ChatDetokenizers;
import coop.sahkar.worker.prompt.ChatTemplate;
import coop.sahkar.worker.prompt.Conversation;
import coop.sahkar.worker.prompt.Detokenizer;
import coop.sahkar.worker.prompt.OutputPhases;
import coop.sahkar.worker.prompt.RejectedRequestException;
import coop.sahkar.worker.prompt.TextAssembler;
import coop.sahkar.worker.ring.SessionDirectory;
import io.grpc.stub.ServerCallStreamObserver;
import io.grpc.stub.StreamObserver;
import java.time.LocalDateTime;
import java.time.ZoneOffset;
import java.util.Optional;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;

/**
 * The gRPC service through which coordinators run generations on this worker's heads. Runs on
 * threads that may block, because rendering and tokenizing take time.
 */
public final class HeadService extends HeadGrpc.HeadImplBase {
    /** The end of the year 9999, the limit of date formats. */
    private static final long MAX_TIMESTAMP_MILLIS = 253_402_300_799_000L;

    /** Upper bound on how long a generation continues without its gateway. */
    private static final int MAX_ORPHAN_MILLIS = 30_000;

    /** How often a silent generation is checked for a heartbeat. */
    static final int HEARTBEAT_MILLIS = 1_000;

    private final HeadHost host;
    private final SessionDirectory directory;
    private final String workerId;
    private final Time time;
    private final TokenizerService tokenizer;

    /** Its queue holds a few tiles for each running generation; the thread ends when it is idle. */
    private final Executor encoderThread =
            new ThreadPoolExecutor(
                    0,
                    1,
                    1,
                    TimeUnit.SECONDS,
                    new LinkedBlockingQueue<>(),
                    Thread.ofPlatform().name("image-encoder").daemon(true).factory());

    public HeadService(String workerId, HeadHost host, SessionDirectory directory, Time time) {
        this.workerId = workerId;
        this.host = host;
        this.directory = directory;
        this.tokenizer = new TokenizerService(host, directory);
        this.time = time;
    }

    @Override
    public void run(RunRequest request, StreamObserver<GenerationEvent> observer) {
        var call = (ServerCallStreamObserver<GenerationEvent>) observer;
        boolean encodes = request.getRequest().hasBatch();
        switch (encodes || host.isExternal()
                ? directory.verifyHead(request.getTicket())
                : directory.admitHead(request.getTicket())) {
            case SessionDirectory.Invalid(Problem problem) -> reject(call, problem);
            case SessionDirectory.Denied(_, Problem problem) -> reject(call, problem);
            case SessionDirectory.Admitted(SealedTicket sealed) when encodes ->
                    encode(request, sealed.ticket(), call);
            case SessionDirectory.Admitted(SealedTicket sealed) ->
                    run(request, sealed, false, call);
        }
    }

    /** The session is not admitted to the ring, where its current route keeps running. */
    @Override
    public void runStandby(RunRequest request, StreamObserver<GenerationEvent> observer) {
        var call = (ServerCallStreamObserver<GenerationEvent>) observer;
        switch (directory.verifyHead(request.getTicket())) {
            case SessionDirectory.Invalid(Problem problem) -> reject(call, problem);
            case SessionDirectory.Denied(_, Problem problem) -> reject(call, problem);
            case SessionDirectory.Admitted(SealedTicket sealed) -> run(request, sealed, true, call);
        }
    }

    private void encode(
            RunRequest request, Ticket ticket, ServerCallStreamObserver<GenerationEvent> call) {
        host.find(ticket.modelId(), ticket.head().span())
                .flatMap(HeadHost.HeadModel::encoder)
                .ifPresentOrElse(
                        encoder -> EncoderService.run(request.getRequest(), ticket, encoder, call),
                        () -> reject(call, spanNotServed(ticket)));
    }

    private void run(
            RunRequest request,
            SealedTicket sealed,
            boolean standby,
            ServerCallStreamObserver<GenerationEvent> call) {
        Ticket ticket = sealed.ticket();
        AtomicInteger epoch = new AtomicInteger(ticket.epoch());
        Runnable unregister = () -> directory.remove(ticket.session(), epoch.get());
        Optional<HeadHost.HeadModel> model = host.find(ticket.modelId(), ticket.head().span());
        if (model.isEmpty()) {
            unregister.run();
            reject(call, spanNotServed(ticket));
            return;
        }
        LocalDateTime now = date(requestTimeMillis(request));
        try {
            PreparedRequest prepared = PreparedRequest.of(request, ticket, model.get(), now);
            GenerationEventStream events =
                    new GenerationEventStream(
                            call, model.get().vocabulary()::piece, epoch, unregister);
            long orphanMillis = orphanMillis(request); // the handler must not retain the images
            call.setOnCancelHandler(() ->
                    schedule(
                            orphanMillis,
                            () -> {
                                model.get().cancel(ticket.session(), ticket.epoch());
                                unregister.run();
                            }));
            start(request, prepared, sealed, standby, model.get(), events, call);
        } catch (RejectedRequestException e) {
            unregister.run();
            reject(call, e.problem(), host.isExternal());
        }
    }

    private void start(
            RunRequest request,
            PreparedRequest prepared,
            SealedTicket sealed,
            boolean standby,
            HeadHost.HeadModel model,
            GenerationEventStream events,
            ServerCallStreamObserver<GenerationEvent> call)
            throws RejectedRequestException {
        HeadHost.Accepted accepted = model.accept(request.getRequest(), prepared, standby);
        SessionId session = sealed.ticket().session();
        int epoch = sealed.ticket().epoch();
        call.setOnReadyHandler(events::drain);
        Started started =
                started(request, prepared, sealed.ticket(), model)
                        .setCallsUnconstrained(accepted.callsUnconstrained())
                        .build();
        call.onNext(GenerationEvent.newBuilder().setStarted(started).build());
        var text =
                new TextAssembler(
                        detokenizer(request, prepared, model),
                        prepared.stops(),
                        request.getDeliveredBytes(),
                        new OutputPhases(started, ReasoningPhase.affects(request.getRequest())));
        GenerationStart generation =
                new GenerationStart(
                        sealed,
                        prepared.sampling(),
                        prepared.prompt(),
                        prepared.committed(),
                        prepared.committed().length,
                        prepared.maxTokens(),
                        text,
                        events,
                        turn(request, epoch),
                        Math.max(0, request.getRestMillis()),
                        prepared.drafter(),
                        images(prepared.images(), model),
                        standby);
        if (!accepted.starter().test(generation)) {
            generation.discard();
            events.onFailed(overloaded(), workerId);
        } else if (call.isCancelled() && orphanMillis(request) == 0) {
            model.cancel(
                    session, epoch); // the caller disconnected before there was anything to cancel
        } else {
            scheduleHeartbeat(events, model);
        }
    }

    private void scheduleHeartbeat(GenerationEventStream events, HeadHost.HeadModel model) {
        schedule(
                HEARTBEAT_MILLIS,
                () -> {
                    if (events.tick(model.isBusy())) {
                        scheduleHeartbeat(events, model);
                    }
                });
    }

    /**
     * Clamps the turn to [1, epoch]. A turn that starts now reuses nothing that other stages hold.
     */
    private static int turn(RunRequest request, int epoch) {
        int turn = Math.max(1, request.getTurn());
        return Math.min(turn, epoch);
    }

    /** Prefers the request's timestamp, so that every head of a session renders the same prompt. */
    private long requestTimeMillis(RunRequest request) {
        long requested = request.getAskedAtMillis();
        return requested > 0 && requested < MAX_TIMESTAMP_MILLIS ? requested : time.unixMillis();
    }

    private PromptImages images(ChatImages.Tokenized prompt, HeadHost.HeadModel model) {
        return prompt.tiles().isEmpty()
                ? PromptImages.none()
                : new PromptImages(
                        prompt.tiles(),
                        prompt.placeholder(),
                        new TileEncoder(
                                prompt.pixels(),
                                model.imageEncoder().orElseThrow(),
                                encoderThread));
    }

    /** How long the generation continues after its gateway is lost. */
    private long orphanMillis(RunRequest request) {
        return Math.clamp(request.getOrphanMillis(), 0, time.stretch(MAX_ORPHAN_MILLIS));
    }

    private void schedule(long millis, Runnable task) {
        if (millis == 0) {
            task.run();
        } else {
            var _ = time.timer().schedule(task, millis, TimeUnit.MILLISECONDS);
        }
    }

    /** Any holder of the ticket may stop its generation, even after the ticket has expired. */
    @Override
    public void stop(StopRequest request, StreamObserver<StopReply> observer) {
        switch (directory.verifyHead(request.getTicket())) {
            case SessionDirectory.Admitted(SealedTicket sealed) -> stop(sealed.ticket());
            case SessionDirectory.Denied(SealedTicket sealed, Problem _) -> stop(sealed.ticket());
            case SessionDirectory.Invalid(Problem _) -> {}
        }
        observer.onNext(StopReply.getDefaultInstance());
        observer.onCompleted();
    }

    private void stop(Ticket ticket) {
        host.find(ticket.modelId(), ticket.head().span())
                .ifPresent(model -> model.cancel(ticket.session(), ticket.epoch()));
        directory.remove(ticket.session(), ticket.epoch());
    }

    @Override
    public void probe(HeadProbe request, StreamObserver<HeadProbeAnswer> observer) {
        observer.onNext(HeadProbeAnswer.getDefaultInstance());
        observer.onCompleted();
    }

    @Override
    public void tokenize(TokenizeRequest request, StreamObserver<TokenizeReply> observer) {
        observer.onNext(tokenizer.tokenize(request, date(time.unixMillis())));
        observer.onCompleted();
    }

    @Override
    public void detokenize(DetokenizeRequest request, StreamObserver<DetokenizeReply> observer) {
        observer.onNext(tokenizer.detokenize(request));
        observer.onCompleted();
    }

    private static LocalDateTime date(long millis) {
        return LocalDateTime.ofEpochSecond(millis / 1000, 0, ZoneOffset.UTC);
    }

    /** For chats, the detokenizer also emits the markers that delimit reasoning and tool calls. */
    private static Detokenizer detokenizer(
            RunRequest request, PreparedRequest prepared, HeadHost.HeadModel model) {
        return request.getRequest().hasChat()
                ? ChatDetokenizers.of(
                        model.chatTemplate(),
                        model.vocabulary(),
                        Conversation.tools(request.getRequest().getChat()),
                        prepared.prompt())
                : model.vocabulary()::piece;
    }

    private static Started.Builder started(
            RunRequest request, PreparedRequest prepared, Ticket ticket, HeadHost.HeadModel model) {
        ChatTemplate template = model.chatTemplate();
        Started.Builder started =
                Started.newBuilder()
                        .setRequestId(request.getRequest().getRequestId())
                        .setModelId(ticket.modelId())
                        .setPromptTokens(prepared.prompt().length)
                        .setHistoryRewritten(prepared.historyRewritten())
                        .setReasoningBudgetApplied(
                                prepared.sampling().reasoningLimit() != null
                                        && ReasoningBudgets.mayApply(request.getRequest()))
                        .addAllRoute(ticket.stages().stream().map(Wire::toWire).toList());
        if (request.getRequest().getChat().getToolsCount() > 0) {
            started.setCallSyntax(template.callSyntax().toWire());
        }
        PreparedRequest.reasoningTags(request.getRequest(), model)
                .map(tags -> tags.toWire(prepared.prompt(), model.vocabulary()))
                .ifPresent(started::setThoughts);
        return started;
    }

    private static void reject(ServerCallStreamObserver<GenerationEvent> call, Problem problem) {
        reject(call, problem, false);
    }

    private static void reject(
            ServerCallStreamObserver<GenerationEvent> call, Problem problem, boolean declined) {
        GenerationEventStream events =
                new GenerationEventStream(call, _ -> new byte[0], new AtomicInteger(), () -> {});
        call.setOnReadyHandler(events::drain);
        GenerationEvent.Builder failure = GenerationEvents.failed(problem, "", false).toBuilder();
        failure.getFailedBuilder().setDeclined(declined);
        events.sendFinal(failure.build());
    }

    private Problem spanNotServed(Ticket ticket) {
        return Problem.of(
                Problem.Kind.MODEL_INCOMPLETE,
                "Worker %s does not currently serve layers %s of model %s; request a new route."
                        .formatted(workerId, ticket.head().span(), ticket.modelId()));
    }

    private Problem overloaded() {
        return Problem.of(
                Problem.Kind.OVERLOADED,
                "Worker %s is overloaded; try again later.".formatted(workerId));
    }
}
