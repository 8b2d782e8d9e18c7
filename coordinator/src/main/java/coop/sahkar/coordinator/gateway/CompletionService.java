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
    private final Answering answering;
    private final StreamShelf shelf;
    private final StreamMarks marks;
    private final boolean chat;
    private final Echoes echoes;

    CompletionService(Answering answering, StreamShelf shelf, boolean chat) {
        this.shelf = shelf;
        this.marks = new StreamMarks(answering.runner(), answering.runner().time()::unixMillis);
        this.answering = answering;
        this.chat = chat;
        GenerationRunner runner = answering.runner();
        this.echoes = new Echoes(new HeadQuestions(runner), runner::defaultAnswerTokens);
    }

    @Override
    HttpResponse answer(ServiceRequestContext context, AggregatedHttpRequest whole) {
        try {
            return answered(context, whole);
        } catch (RefusedRequest refused) {
            return OpenAiErrors.response(refused.problem());
        }
    }

    private HttpResponse answered(ServiceRequestContext context, AggregatedHttpRequest whole) {
        Caller caller = Accounts.of(context);
        StreamMarks.Asked asked =
                new StreamMarks.Asked(caller.account(), chat, whole.content().array());
        String seen = whole.headers().get(StreamShelf.LAST_EVENT);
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
        boolean wanted = "true".equals(whole.headers().get(StreamShelf.ASK));
        AnswerNews news =
                "true".equals(whole.headers().get(AnswerNews.ASK))
                        ? new AnswerNews(
                                answering.runner().admission(), answering.machineNames(caller))
                        : null;
        OpenAiRequest request = read(context, asked.body(), seed);
        if (request.prompts().echo()) {
            return HttpResponse.of(
                    echoes.told(request)
                            .thenApply(told ->
                                    answering.start(told, format(told, names, null), caller))
                            .exceptionally(
                                    thrown -> OpenAiErrors.response(RefusedRequest.of(thrown))));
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
            ServiceRequestContext context, Caller caller, StreamMarks.Asked asked, String seen) {
        StreamMarks.Found found = StreamShelf.elsewhere(seen, marks, asked);
        if (found == null) {
            return StreamShelf.gone();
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
    private AnswerFormat marked(
            OpenAiRequest request,
            StreamMarks.Asked asked,
            StreamMark names,
            @Nullable StreamPlace seen) {
        AnswerFormat format = format(request, names, null);
        boolean one = request.choices() == 1 && !request.progress();
        return one && request.generate().getSampling().getChances() == 0
                ? new MarkedFormat(format, point -> marks.of(asked, names, point), marks::now, seen)
                : format;
    }

    private OpenAiFormat format(
            OpenAiRequest request, StreamMark names, @Nullable AnswerNews news) {
        AnswerShape shape =
                new AnswerShape(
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
