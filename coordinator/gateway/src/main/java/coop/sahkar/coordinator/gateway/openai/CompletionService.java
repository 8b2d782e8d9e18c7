package coop.sahkar.coordinator.gateway.openai;

import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.completion.ApiFormat;
import coop.sahkar.coordinator.gateway.completion.CompletionDispatcher;
import coop.sahkar.coordinator.gateway.completion.CompletionDispatcher.Call;
import coop.sahkar.coordinator.gateway.completion.ProgressEvents;
import coop.sahkar.coordinator.gateway.completion.PromptProgress;
import coop.sahkar.coordinator.gateway.completion.ResumableFormat;
import coop.sahkar.coordinator.gateway.completion.ResumableStreamRegistry;
import coop.sahkar.coordinator.gateway.completion.ResumeTokens;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.forward.Forwarder;
import coop.sahkar.coordinator.gateway.generation.HiddenRoutes;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.http.JsonService;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.coordinator.gateway.http.RequestIds;
import coop.sahkar.coordinator.gateway.request.OpenAiRequest;
import coop.sahkar.proto.ModelDefaults;
import coop.sahkar.proto.v1.StreamMark;
import coop.sahkar.proto.v1.StreamPlace;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.function.Function;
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
                    ? resumeFromToken(context, httpRequest, rawRequest, lastEventId)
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
        OpenAiRequest request = read(context, rawRequest.body(), seed);
        return resumable && request.stream() && !request.prompts().echo()
                ? startResumable(context, request, rawRequest, identity, null)
                : dispatcher.start(
                        call(
                                request,
                                selected ->
                                        format(
                                                selected,
                                                caller,
                                                identity,
                                                request.prompts().echo() ? null : progressEvents)),
                        context);
    }

    private static Call call(OpenAiRequest request, Function<OpenAiRequest, ApiFormat> format) {
        return new Call(request, ModelDefaults.NONE, false, format);
    }

    private OpenAiRequest read(ServiceRequestContext context, byte[] body, long seed) {
        return OpenAiRequest.validated(
                dispatcher.runner().models().parseWithDefaultModel(body),
                chat,
                RequestIds.of(context),
                seed);
    }

    /** Parses a request whose prompt tokens are to be counted. */
    public Call read(ServiceRequestContext context, AggregatedHttpRequest httpRequest) {
        return call(
                read(context, httpRequest.content().array(), 1),
                selected ->
                        format(
                                selected,
                                Callers.of(context),
                                StreamMark.getDefaultInstance(),
                                null));
    }

    /** Resumes a stream that another coordinator started. */
    private HttpResponse resumeFromToken(
            ServiceRequestContext context,
            AggregatedHttpRequest httpRequest,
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
                read(context, rawRequest.body(), identity.getSeed()).withResume(state.resume());
        return startResumable(context, request, rawRequest, identity, state.position());
    }

    private HttpResponse startResumable(
            ServiceRequestContext context,
            OpenAiRequest request,
            ResumeTokens.RawRequest rawRequest,
            StreamMark identity,
            @Nullable StreamPlace position) {
        Caller caller = Callers.of(context);
        Call call =
                call(
                        request,
                        selected ->
                                resumableFormat(selected, caller, rawRequest, identity, position));
        return streams.register(caller, () -> dispatcher.start(call, context));
    }

    /** Returns a format that adds resume tokens to event ids, if the request supports that. */
    private ApiFormat resumableFormat(
            OpenAiRequest request,
            Caller caller,
            ResumeTokens.RawRequest rawRequest,
            StreamMark identity,
            @Nullable StreamPlace position) {
        ApiFormat format = format(request, caller, identity, null);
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
            OpenAiRequest request,
            Caller caller,
            StreamMark identity,
            @Nullable ProgressEvents progressEvents) {
        CompletionJson json =
                new CompletionJson(
                        chat,
                        (chat ? "chatcmpl-" : "cmpl-")
                                + HexFormat.of().toHexDigits(identity.getAnswer()),
                        identity.getCreatedSeconds(),
                        request.generate().getModel(),
                        request.includeUsage(),
                        caller.flex());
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
