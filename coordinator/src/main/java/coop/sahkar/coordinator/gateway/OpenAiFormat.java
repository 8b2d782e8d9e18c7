package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.MediaType;
import coop.sahkar.proto.CallReader;
import coop.sahkar.proto.CallRules;
import coop.sahkar.proto.CalledFunctions;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.Started;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ObjectNode;

/** Answers as OpenAI's API writes them; streams are server-sent events. */
final class OpenAiFormat implements ApiFormat {
    private static final HttpData DONE = HttpData.ofUtf8("data: [DONE]\n\n");
    private static final byte[] DATA = "data: ".getBytes(StandardCharsets.UTF_8);
    private static final byte[] END = "\n\n".getBytes(StandardCharsets.UTF_8);

    private final int[] offsets;
    private final @Nullable CallRules rules;
    private final @Nullable OutputParser[] readers;
    private final boolean severalPrompts;
    private final @Nullable ProgressEvents news;
    private final @Nullable PromptProgress progress;
    private CompletionJson shape;

    /**
     * @param rules what is taken for a call of a function; null if nothing is
     */
    OpenAiFormat(CompletionJson shape, int choices, @Nullable CallRules rules) {
        this(shape, choices, rules, false, null, null);
    }

    /**
     * The same, where each choice may have a prompt of its own.
     *
     * @param news what the reader hears beside the text; null for nothing
     * @param progress reports prefill progress; null if the client did not ask for it
     */
    OpenAiFormat(
            CompletionJson shape,
            int choices,
            @Nullable CallRules rules,
            boolean severalPrompts,
            @Nullable ProgressEvents news,
            @Nullable PromptProgress progress) {
        this.news = news;
        this.progress = progress;
        this.severalPrompts = severalPrompts;
        this.shape = shape;
        this.offsets = new int[choices];
        this.rules = rules;
        this.readers = new OutputParser[choices];
    }

    @Override
    public void started(Started started) {
        shape = shape.by(started.getModelId());
        for (int i = 0; shape.chat() && i < readers.length; i++) {
            readers[i] = readers[i] == null ? OutputParser.of(started, rules) : readers[i];
        }
    }

    @Override
    public boolean severalPrompts() {
        return severalPrompts;
    }

    @Override
    public MediaType streamType() {
        return MediaType.EVENT_STREAM;
    }

    @Override
    public HttpData ping(String why) {
        return news == null ? ApiFormat.comment(why) : news.waits(why);
    }

    @Override
    public void begun(AdmissionController.Applicant run) {
        if (news != null) {
            news.begun(run);
        }
    }

    @Override
    public GatewayTimeouts patience(GatewayTimeouts usual) {
        return news == null ? usual : ProgressEvents.eager(usual);
    }

    @Override
    public List<HttpData> news(GenerationEvent event) {
        List<HttpData> all = new ArrayList<>(news == null ? List.of() : news.of(event));
        ObjectNode read = progress == null ? null : progress.of(event);
        if (read != null) {
            all.add(event(shape.progressChunk(read)));
        }
        return all;
    }

    @Override
    public List<HttpData> opening(int choice) {
        return shape.chat() ? List.of(event(shape.roleChunk(choice))) : List.of();
    }

    @Override
    public List<HttpData> piece(int choice, Delta delta) {
        if (delta.getText().isEmpty() && delta.getChancesCount() == 0) {
            return List.of();
        }
        ObjectNode logprobs = Logprobs.of(shape.chat(), delta.getChancesList(), offsets[choice]);
        offsets[choice] += Logprobs.chars(delta.getChancesList());
        OutputParser reader = readers[choice];
        if (reader == null) {
            return List.of(event(shape.textChunk(choice, delta.getText(), logprobs)));
        }
        List<ObjectNode> chunks = chunks(choice, reader.read(delta.getText()));
        if (logprobs != null) {
            chunks.addFirst(shape.textChunk(choice, "", logprobs));
        }
        return chunks.stream().map(OpenAiFormat::event).toList();
    }

    private List<ObjectNode> chunks(int choice, OutputParser.Chunk more) {
        List<ObjectNode> chunks = new ArrayList<>();
        if (!more.thought().isEmpty()) {
            chunks.add(shape.thoughtChunk(choice, more.thought()));
        }
        for (CallReader.Part part : more.parts()) {
            switch (part) {
                case CallReader.Part.Text(String text) ->
                        chunks.add(shape.textChunk(choice, text, null));
                case CallReader.Part.Begun(int number, String name) ->
                        chunks.add(shape.callChunk(choice, number, name));
                case CallReader.Part.Arguments(int number, String arguments) ->
                        chunks.add(shape.argumentsChunk(choice, number, arguments));
                case CallReader.Part.Ended _ -> {}
            }
        }
        return chunks;
    }

    @Override
    public List<HttpData> ended(int choice, Finished finished) {
        OutputParser reader = readers[choice];
        List<ObjectNode> chunks = reader == null ? new ArrayList<>() : chunks(choice, reader.end());
        chunks.add(shape.finishChunk(choice, finished, reader != null && reader.calls() > 0));
        return chunks.stream().map(OpenAiFormat::event).toList();
    }

    @Override
    public List<HttpData> closing(Finished total) {
        return shape.includeUsage() ? List.of(event(shape.usageChunk(total)), DONE) : List.of(DONE);
    }

    @Override
    public HttpData broken(Problem problem) {
        return event(OpenAiErrors.json(problem));
    }

    @Override
    public HttpData whole(List<Choice> choices, Finished total) {
        List<ObjectNode> parts = new ArrayList<>();
        for (int i = 0; i < choices.size(); i++) {
            Choice choice = choices.get(i);
            var chances =
                    choice.deltas().stream().flatMap(d -> d.getChancesList().stream()).toList();
            ObjectNode logprobs = Logprobs.of(shape.chat(), chances, 0);
            CalledFunctions answer = new CalledFunctions();
            String thought = read(readers[i], choice.text(), answer);
            parts.add(shape.wholeChoice(i, answer, thought, choice.finished(), logprobs));
        }
        return HttpData.wrap(Json.bytes(shape.whole(parts, total)));
    }

    /** Reads a whole answer; gives what stood before it as thoughts. */
    static String read(@Nullable OutputParser reader, String text, CalledFunctions answer) {
        if (reader == null) {
            answer.add(new CallReader.Part.Text(text));
            return "";
        }
        OutputParser.Chunk most = reader.read(text);
        OutputParser.Chunk rest = reader.end();
        most.parts().forEach(answer::add);
        rest.parts().forEach(answer::add);
        return most.thought() + rest.thought();
    }

    @Override
    public HttpResponse refused(Problem problem) {
        return OpenAiErrors.response(problem);
    }

    private static HttpData event(ObjectNode json) {
        return event(Json.bytes(json));
    }

    /** JSON as a server-sent event. */
    static HttpData event(byte[] body) {
        byte[] frame = new byte[DATA.length + body.length + END.length];
        System.arraycopy(DATA, 0, frame, 0, DATA.length);
        System.arraycopy(body, 0, frame, DATA.length, body.length);
        System.arraycopy(END, 0, frame, DATA.length + body.length, END.length);
        return HttpData.wrap(frame);
    }
}
