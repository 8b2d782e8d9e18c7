package coop.sahkar.worker.external.api;

import coop.sahkar.worker.external.api.Completer.Chunk;
import coop.sahkar.worker.external.api.Completer.End;
import coop.sahkar.worker.external.api.Completer.Logprob;
import coop.sahkar.worker.external.api.EngineException.Kind;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Queue;
import java.util.Set;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.MissingNode;

/** Decodes the events of {@code /v1/completions}, with vLLM's token ids where they are present. */
final class OpenAiDecoder implements EventStream.Decoder {
    private static final Pattern TOKEN_ID = Pattern.compile("token_id:(\\d{1,9})");
    private static final Set<String> ABORTED = Set.of("abort", "error", "content_filter");

    private final EngineHttp http;
    private final EventFields fields;
    private final int logprobs;
    private String finishReason = "";
    private JsonNode usage = MissingNode.getInstance();

    OpenAiDecoder(EngineHttp http, CompletionRequest request) {
        this.http = http;
        this.fields = new EventFields(http);
        this.logprobs = request.sampling().logprobs();
    }

    @Override
    public Optional<End> decode(JsonNode event, Queue<Chunk> output) throws EngineException {
        if (event.hasNonNull("usage")) {
            usage = event.path("usage");
        } else if (!event.has("choices")) {
            throw http.malformed("an event without choices");
        }
        JsonNode choice = event.path("choices").path(0);
        if (!choice.isMissingNode()) {
            addChunks(choice, output);
            if (finishReason.isEmpty() && choice.hasNonNull("finish_reason")) {
                finishReason = choice.path("finish_reason").asString("");
            }
        }
        if (ABORTED.contains(finishReason)) {
            throw http.error(Kind.UNAVAILABLE, "has aborted a response; see its log");
        }
        return finishReason.isEmpty()
                ? Optional.empty()
                : Optional.of(
                        new End(
                                finishReason.equals("length"),
                                usage.path("prompt_tokens").asInt(-1),
                                usage.at("/prompt_tokens_details/cached_tokens").asInt(-1),
                                usage.path("completion_tokens").asInt(-1)));
    }

    private void addChunks(JsonNode choice, Queue<Chunk> output) throws EngineException {
        byte[] text = fields.text(choice.path("text"));
        int[] ids = fields.ids(choice.path("token_ids"));
        if (text.length == 0 && ids.length == 0) {
            return;
        }
        if (logprobs == 0) {
            output.add(new Chunk(ids, text, List.of()));
            return;
        }
        // An event has several tokens with speculative decoding, or if the client is slow.
        JsonNode columns = choice.path("logprobs");
        int count = Math.max(1, columns.path("tokens").size());
        for (int i = 0; i < count; i++) {
            List<Logprob> candidates = candidates(columns, i);
            output.add(
                    new Chunk(
                            new int[] {candidates.getFirst().token()},
                            i == count - 1 ? text : new byte[0],
                            candidates));
        }
    }

    private List<Logprob> candidates(JsonNode columns, int index) throws EngineException {
        List<Logprob> candidates = new ArrayList<>();
        for (Map.Entry<String, JsonNode> top :
                columns.path("top_logprobs").path(index).properties()) {
            candidates.add(candidate(top.getKey(), top.getValue()));
        }
        candidates.sort(Comparator.comparingDouble(Logprob::logprob).reversed());
        candidates.addFirst(
                candidate(
                        columns.path("tokens").path(index).asString(""),
                        columns.path("token_logprobs").path(index)));
        return candidates.subList(0, Math.min(logprobs, candidates.size()));
    }

    private Logprob candidate(String token, JsonNode logprob) throws EngineException {
        Matcher id = TOKEN_ID.matcher(token);
        if (!id.matches()) {
            throw http.malformed("logprobs without token ids");
        }
        return new Logprob(Integer.parseInt(id.group(1)), new byte[0], fields.logprob(logprob));
    }
}
