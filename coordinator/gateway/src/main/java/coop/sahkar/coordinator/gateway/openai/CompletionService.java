package coop.sahkar.coordinator.gateway.openai;

import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.completion.ApiFormat;
import coop.sahkar.coordinator.gateway.completion.CompletionDispatcher;
import coop.sahkar.coordinator.gateway.completion.ProgressEvents;
import coop.sahkar.coordinator.gateway.completion.PromptProgress;
import coop.sahkar.coordinator.gateway.completion.ResumableFormat;
import coop.sahkar.coordinator.gateway.completion.ResumableStreamRegistry;
import coop.sahkar.coordinator.gateway.completion.ResumeTokens;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.forward.Forwarder;
import coop.sahkar.coordinator.gateway.generation.GenerationRunner;
import coop.sahkar.coordinator.gateway.generation.HiddenRoutes;
import coop.sahkar.coordinator.gateway.generation.TokenizerClient;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.http.JsonService;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.coordinator.gateway.http.RequestIds;
import coop.sahkar.coordinator.gateway.request.EchoResolver;
import coop.sahkar.coordinator.gateway.request.OpenAiRequest;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.StreamMark;
import coop.sahkar.proto.v1.StreamPlace;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/** {@code POST /v1/chat/completions} and {@code POST /v1/completions}. */
public final class CompletionService extends JsonService {
    private final RandomGenerator random = new SecureRandom();
    private final CompletionDispatcher dispatcher;
    private final ResumableStreamRegistry streams;
    private final ResumeTokens resumeTokens;
    private final Forwarder forwarder;
    private final boolean chat;
    private final EchoResolver echoResolver;

    public CompletionService(
            CompletionDispatcher dispatcher,
            ResumableStreamRegistry streams,
            Forwarder forwarder,
            boolean chat) {
        this.forwarder = forwarder;
        this.streams = streams;
        this.resumeTokens =
                new ResumeTokens(
                        dispatcher.runner().pool(), dispatcher.runner().time()::unixMillis);
        this.dispatcher = dispatcher;
        this.chat = chat;
        GenerationRunner runner = dispatcher.runner();
        this.echoResolver =
                new EchoResolver(new TokenizerClient(runner), runner.pool()::defaultMaxTokens);
    }

    @Override
    protected boolean acceptsImages() {
        return chat;
    }

    @Override
    public HttpResponse handle(ServiceRequestContext context, AggregatedHttpRequest httpRequest) {
        try {
            return startOrResume(context, httpRequest);
        } catch (InvalidRequestException invalid) {
            return OpenAiErrors.response(invalid.problem());
        }
    }

    private HttpResponse startOrResume(
            ServiceRequestContext context, AggregatedHttpRequest httpRequest) {
        Caller caller = Callers.of(context);
        ResumeTokens.RawRequest rawRequest =
                new ResumeTokens.RawRequest(caller.account(), chat, httpRequest.content().array());
        String lastEventId =
                httpRequest.headers().get(ResumableStreamRegistry.LAST_EVENT_ID_HEADER);
        if (lastEventId != null && !lastEventId.isEmpty()) {
            HttpResponse resumed = streams.resume(lastEventId);
            return resumed == null
                    ? resumeFromToken(context, httpRequest, caller, rawRequest, lastEventId)
                    : resumed;
        }
        long seed = random.nextLong(1, Long.MAX_VALUE);
        StreamMark identity =
                StreamMark.newBuilder()
                        .setSeed(seed)
                        .setAnswer(random.nextLong())
                        .setCreatedSeconds(dispatcher.runner().time().unixMillis() / 1_000)
                        .build();
        boolean resumable =
                "true".equals(httpRequest.headers().get(ResumableStreamRegistry.REQUEST_HEADER));
        ProgressEvents progressEvents =
                "true".equals(httpRequest.headers().get(ProgressEvents.REQUEST_HEADER))
                        ? new ProgressEvents(
                                dispatcher.workerNames(caller), dispatcher.machineNames(caller))
                        : null;
        OpenAiRequest request = select(context, read(context, rawRequest.body(), seed));
        if (request.prompts().echo()) {
            return HttpResponse.of(
                    echoResolver
                            .resolve(request, caller)
                            .thenApply(echoed ->
                                    dispatcher.start(
                                            echoed, format(echoed, identity, null), caller))
                            .exceptionally(thrown ->
                                    OpenAiErrors.response(InvalidRequestException.unwrap(thrown))));
        }
        return resumable && request.stream()
                ? streams.register(
                        dispatcher.start(
                                request,
                                resumableFormat(request, caller, rawRequest, identity, null),
                                caller))
                : dispatcher.start(request, format(request, identity, progressEvents), caller);
    }

    private OpenAiRequest read(ServiceRequestContext context, byte[] body, long seed) {
        return OpenAiRequest.validated(
                dispatcher.runner().models().parseWithDefaultModel(body),
                chat,
                RequestIds.of(context),
                seed);
    }

    private OpenAiRequest select(ServiceRequestContext context, OpenAiRequest request) {
        return dispatcher.aliases().select(request, Callers.of(context));
    }

    /** Returns the generation request whose prompt tokens are to be counted. */
    public GenerateRequest requestToCount(
            ServiceRequestContext context, AggregatedHttpRequest httpRequest) {
        return select(context, read(context, httpRequest.content().array(), 1)).generate();
    }

    /** Resumes a stream that another coordinator started. */
    private HttpResponse resumeFromToken(
            ServiceRequestContext context,
            AggregatedHttpRequest httpRequest,
            Caller caller,
            ResumeTokens.RawRequest rawRequest,
            String lastEventId) {
        ResumeTokens.ResumeState state =
                ResumableStreamRegistry.decodeResumeState(lastEventId, resumeTokens, rawRequest);
        if (state == null) {
            return forwarder.serveAt(
                    forwarder.ownerOf(lastEventId),
                    context,
                    httpRequest,
                    ResumableStreamRegistry::notFound);
        }
        StreamMark identity = state.token();
        OpenAiRequest request =
                select(
                        context,
                        read(context, rawRequest.body(), identity.getSeed())
                                .withResume(state.resume()));
        return streams.register(
                dispatcher.start(
                        request,
                        resumableFormat(request, caller, rawRequest, identity, state.position()),
                        caller));
    }

    /** Returns a format that adds resume tokens to event ids, if the request supports that. */
    private ApiFormat resumableFormat(
            OpenAiRequest request,
            Caller caller,
            ResumeTokens.RawRequest rawRequest,
            StreamMark identity,
            @Nullable StreamPlace position) {
        ApiFormat format = format(request, identity, null);
        boolean singleChoice = request.choices() == 1 && !request.progress();
        return singleChoice && request.generate().getSampling().getChances() == 0
                ? new ResumableFormat(
                        format,
                        point ->
                                resumeTokens.encode(
                                        rawRequest,
                                        identity,
                                        caller.isOperator()
                                                ? point
                                                : HiddenRoutes.hide(
                                                        dispatcher.runner().pool(), point)),
                        resumeTokens::now,
                        position)
                : format;
    }

    private OpenAiFormat format(
            OpenAiRequest request, StreamMark identity, @Nullable ProgressEvents progressEvents) {
        CompletionJson json =
                new CompletionJson(
                        chat,
                        (chat ? "chatcmpl-" : "cmpl-")
                                + HexFormat.of().toHexDigits(identity.getAnswer()),
                        identity.getCreatedSeconds(),
                        request.generate().getModel(),
                        request.includeUsage());
        return new OpenAiFormat(
                json,
                request.choices(),
                request.callRules(),
                !request.prompts().others().isEmpty(),
                request.hidesReasoning(),
                progressEvents,
                request.progress() ? new PromptProgress(dispatcher.runner().time()) : null);
    }
}
