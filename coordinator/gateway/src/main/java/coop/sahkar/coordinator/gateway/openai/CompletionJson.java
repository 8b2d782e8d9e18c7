package coop.sahkar.coordinator.gateway.openai;

import coop.sahkar.coordinator.gateway.completion.PromptProgress;
import coop.sahkar.coordinator.gateway.completion.Timings;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.proto.CalledFunctions;
import coop.sahkar.proto.v1.FinishReason;
import coop.sahkar.proto.v1.Finished;
import java.util.List;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.node.ObjectNode;

/**
 * Builds OpenAI's JSON for the response to one request, complete or in chunks.
 *
 * @param chat true for a chat completion, false for a text completion
 * @param id the completion's id
 * @param createdSeconds the creation time, as Unix time
 * @param model the id of the serving model
 * @param includeUsage whether every chunk of a stream has a {@code usage} key
 * @param flex whether the request is idle-only work
 */
public record CompletionJson(
        boolean chat,
        String id,
        long createdSeconds,
        String model,
        boolean includeUsage,
        boolean flex) {

    /** The field in which most providers return reasoning. */
    private static final String REASONING_FIELD = "reasoning_content";

    /**
     * Digits of the model's digest in {@code system_fingerprint}. A seed gives the same output
     * while that is unchanged.
     */
    private static final int FINGERPRINT_DIGITS = 10;

    CompletionJson withModel(String modelId) {
        return new CompletionJson(chat, id, createdSeconds, modelId, includeUsage, flex);
    }

    /** Builds a non-streaming response. */
    ObjectNode response(List<ObjectNode> choices, Finished total) {
        ObjectNode response = envelope(chat ? "chat.completion" : "text_completion");
        response.putArray("choices").addAll(choices);
        putUsage(response, total);
        response.set("timings", Timings.of(total));
        return response;
    }

    /** Builds one choice of a non-streaming response. */
    ObjectNode responseChoice(
            int index,
            CalledFunctions output,
            String reasoning,
            Finished finished,
            @Nullable ObjectNode logprobs) {
        ObjectNode choice = Json.object();
        choice.put("index", index);
        if (chat) {
            ObjectNode message = choice.putObject("message");
            message.put("role", "assistant");
            boolean onlyToolCalls = output.count() > 0 && output.text().isBlank();
            message.put("content", onlyToolCalls ? null : output.text());
            message.putNull("refusal");
            if (!reasoning.isEmpty()) {
                message.put(REASONING_FIELD, reasoning);
            }
            for (int i = 0; i < output.count(); i++) {
                message.withArray("/tool_calls")
                        .add(toolCall(index, i, output.name(i), output.arguments(i)));
            }
        } else {
            choice.put("text", output.text());
        }
        choice.set("logprobs", logprobs);
        choice.put("finish_reason", finishReason(finished, output.count() > 0));
        return choice;
    }

    /** Builds the first chunk of a chat stream, which carries the role. */
    ObjectNode roleChunk(int index) {
        ObjectNode chunk = chunk(index, null);
        ObjectNode delta = (ObjectNode) chunk.get("choices").get(0).get("delta");
        delta.put("role", "assistant");
        delta.put("content", "");
        return chunk;
    }

    /** Builds a chunk that carries only prefill progress. */
    ObjectNode progressChunk(ObjectNode progress) {
        return chunk(0, null).set(PromptProgress.FIELD, progress);
    }

    ObjectNode textChunk(int index, String text, @Nullable ObjectNode logprobs) {
        ObjectNode chunk = chunk(index, null);
        ObjectNode choice = (ObjectNode) chunk.get("choices").get(0);
        choice.set("logprobs", logprobs);
        if (chat) {
            ((ObjectNode) choice.get("delta")).put("content", text);
        } else {
            choice.put("text", text);
        }
        return chunk;
    }

    ObjectNode reasoningChunk(int index, String fragment) {
        ObjectNode chunk = chunk(index, null);
        ((ObjectNode) chunk.at("/choices/0/delta")).put(REASONING_FIELD, fragment);
        return chunk;
    }

    /** Builds the chunk that starts a tool call. */
    ObjectNode toolCallChunk(int index, int callIndex, String name) {
        ObjectNode call = toolCall(index, callIndex, name, "");
        return toolCallChunk(index, Json.object().put("index", callIndex).setAll(call));
    }

    /** Builds a chunk that continues a tool call's arguments. */
    ObjectNode argumentsChunk(int index, int callIndex, String fragment) {
        ObjectNode call = Json.object().put("index", callIndex);
        call.putObject("function").put("arguments", fragment);
        return toolCallChunk(index, call);
    }

    private ObjectNode toolCallChunk(int index, ObjectNode call) {
        ObjectNode chunk = chunk(index, null);
        ((ObjectNode) chunk.at("/choices/0/delta")).putArray("tool_calls").add(call);
        return chunk;
    }

    private ObjectNode toolCall(int index, int callIndex, String name, String arguments) {
        ObjectNode call = Json.object();
        call.put(
                "id",
                "call_%s_%d_%d".formatted(id.substring(id.indexOf('-') + 1), index, callIndex));
        call.put("type", "function");
        call.putObject("function").put("name", name).put("arguments", arguments);
        return call;
    }

    /** Builds a choice's last chunk, with its finish reason. */
    ObjectNode finishChunk(int index, Finished finished, boolean hasToolCalls) {
        ObjectNode chunk = chunk(index, finishReason(finished, hasToolCalls));
        return chunk.set("timings", Timings.of(finished));
    }

    /** Builds the usage chunk that follows all choices. */
    ObjectNode usageChunk(Finished finished) {
        ObjectNode chunk = envelope(chunkObjectType());
        chunk.putArray("choices");
        putUsage(chunk, finished);
        return chunk.set("timings", Timings.of(finished));
    }

    private ObjectNode chunk(int index, @Nullable String finishReason) {
        ObjectNode chunk = envelope(chunkObjectType());
        ObjectNode choice = chunk.putArray("choices").addObject();
        choice.put("index", index);
        if (chat) {
            choice.putObject("delta");
        } else {
            choice.put("text", "");
        }
        choice.putNull("logprobs");
        choice.put("finish_reason", finishReason);
        if (includeUsage) {
            chunk.putNull("usage");
        }
        return chunk;
    }

    private String chunkObjectType() {
        return chat ? "chat.completion.chunk" : "text_completion";
    }

    private ObjectNode envelope(String object) {
        ObjectNode node = Json.object();
        node.put("id", id);
        node.put("object", object);
        node.put("created", createdSeconds);
        node.put("model", model);
        if (flex) {
            node.put("service_tier", "flex");
        }
        int digestStart = model.indexOf('@') + 1;
        int end = Math.min(model.length(), digestStart + FINGERPRINT_DIGITS);
        node.put("system_fingerprint", "fp_" + model.substring(digestStart, end));
        return node;
    }

    private static void putUsage(ObjectNode node, Finished finished) {
        ObjectNode usage = node.putObject("usage");
        usage.put("prompt_tokens", finished.getPromptTokens());
        usage.put("completion_tokens", finished.getCompletionTokens());
        usage.put("total_tokens", finished.getPromptTokens() + finished.getCompletionTokens());
        usage.putObject("prompt_tokens_details").put("cached_tokens", finished.getReusedTokens());
        if (finished.hasReasoningTokens()) {
            usage.putObject("completion_tokens_details")
                    .put("reasoning_tokens", finished.getReasoningTokens());
        }
        if (finished.getDrafts() > 0) {
            int rejected = finished.getDrafts() - finished.getDraftsRight();
            usage.withObjectProperty("completion_tokens_details")
                    .put("accepted_prediction_tokens", finished.getDraftsRight())
                    .put("rejected_prediction_tokens", Math.max(0, rejected));
        }
    }

    private static String finishReason(Finished finished, boolean hasToolCalls) {
        if (finished.getReason() == FinishReason.FINISH_REASON_LENGTH) {
            return "length";
        }
        return hasToolCalls ? "tool_calls" : "stop";
    }
}
