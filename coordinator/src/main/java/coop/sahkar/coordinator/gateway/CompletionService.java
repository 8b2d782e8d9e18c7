package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.StreamMark;
import coop.sahkar.proto.v1.StreamPlace;
import java.security.SecureRandom;
import java.util.HexFormat;
import java.util.random.RandomGenerator;
import org.jspecify.annotations.Nullable;

/** {@code POST /v1/chat/completions} and {@code POST /v1/completions}. */
final class CompletionService extends JsonService {
    private final RandomGenerator random = new SecureRandom();
    private final CompletionDispatcher answering;
    private final ResumableStreamRegistry shelf;
    private final ResumeTokens marks;
    private final boolean chat;
    private final EchoResolver echoes;

    CompletionService(CompletionDispatcher answering, ResumableStreamRegistry shelf, boolean chat) {
        this.shelf = shelf;
        this.marks = new ResumeTokens(answering.runner(), answering.runner().time()::unixMillis);
        this.answering = answering;
        this.chat = chat;
        GenerationRunner runner = answering.runner();
        this.echoes = new EchoResolver(new TokenizerClient(runner), runner::defaultAnswerTokens);
    }

    @Override
    HttpResponse answer(ServiceRequestContext context, AggregatedHttpRequest whole) {
        try {
            return answered(context, whole);
        } catch (InvalidRequestException refused) {
            return OpenAiErrors.response(refused.problem());
        }
    }

    private HttpResponse answered(ServiceRequestContext context, AggregatedHttpRequest whole) {
        Caller caller = Callers.of(context);
        ResumeTokens.RawRequest asked =
                new ResumeTokens.RawRequest(caller.account(), chat, whole.content().array());
        String seen = whole.headers().get(ResumableStreamRegistry.LAST_EVENT);
        if (seen != null && !seen.isEmpty()) {
            HttpResponse here = shelf.resume(seen);
            return here == null ? elsewhere(context, caller, asked, seen) : here;
        }
        long seed = random.nextLong(1, Long.MAX_VALUE);
        StreamMark names =
                StreamMark.newBuilder()
                        .setSeed(seed)
                        .setAnswer(random.nextLong())
                        .setCreatedSeconds(answering.runner().time().unixMillis() / 1_000)
                        .build();
        boolean wanted = "true".equals(whole.headers().get(ResumableStreamRegistry.ASK));
        ProgressEvents news =
                "true".equals(whole.headers().get(ProgressEvents.ASK))
                        ? new ProgressEvents(
                                answering.runner().admission(), answering.machineNames(caller))
                        : null;
        OpenAiRequest request = read(context, asked.body(), seed);
        if (request.prompts().echo()) {
            return HttpResponse.of(
                    echoes.told(request)
                            .thenApply(told ->
                                    answering.start(told, format(told, names, null), caller))
                            .exceptionally(thrown ->
                                    OpenAiErrors.response(InvalidRequestException.of(thrown))));
        }
        return wanted && request.stream()
                ? shelf.keep(answering.start(request, marked(request, asked, names, null), caller))
                : answering.start(request, format(request, names, news), caller);
    }

    private OpenAiRequest read(ServiceRequestContext context, byte[] body, long seed) {
        return OpenAiRequest.checked(
                answering.runner().models().asked(body), chat, RequestIds.of(context), seed);
    }

    /** What a request would have generated, to have its tokens counted. */
    GenerateRequest counted(ServiceRequestContext context, AggregatedHttpRequest whole) {
        return read(context, whole.content().array(), 1).generate();
    }

    /** Goes on with a stream that another coordinator began. */
    private HttpResponse elsewhere(
            ServiceRequestContext context,
            Caller caller,
            ResumeTokens.RawRequest asked,
            String seen) {
        ResumeTokens.ResumeState found = ResumableStreamRegistry.elsewhere(seen, marks, asked);
        if (found == null) {
            return ResumableStreamRegistry.gone();
        }
        StreamMark names = found.mark();
        OpenAiRequest request = read(context, asked.body(), names.getSeed());
        return shelf.keep(
                answering.start(
                        request.goingOn(found.resume()),
                        marked(request, asked, names, found.place()),
                        caller));
    }

    /** Tells with each event how to go on elsewhere, where that can be. */
    private ApiFormat marked(
            OpenAiRequest request,
            ResumeTokens.RawRequest asked,
            StreamMark names,
            @Nullable StreamPlace seen) {
        ApiFormat format = format(request, names, null);
        boolean one = request.choices() == 1 && !request.progress();
        return one && request.generate().getSampling().getChances() == 0
                ? new ResumableFormat(
                        format, point -> marks.of(asked, names, point), marks::now, seen)
                : format;
    }

    private OpenAiFormat format(
            OpenAiRequest request, StreamMark names, @Nullable ProgressEvents news) {
        CompletionJson shape =
                new CompletionJson(
                        chat,
                        (chat ? "chatcmpl-" : "cmpl-")
                                + HexFormat.of().toHexDigits(names.getAnswer()),
                        names.getCreatedSeconds(),
                        request.generate().getModel(),
                        request.includeUsage());
        return new OpenAiFormat(
                shape,
                request.choices(),
                request.calls(),
                !request.prompts().others().isEmpty(),
                news,
                request.progress() ? new PromptProgress(answering.runner().time()) : null);
    }
}
