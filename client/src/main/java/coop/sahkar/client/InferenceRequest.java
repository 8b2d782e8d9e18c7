package coop.sahkar.client;

import java.util.List;

/**
 * An inference request.
 *
 * @param model a model id, or a name or alias that providers know; empty selects each provider's
 *     first model
 * @param input the conversation or raw prompt
 * @param options sampling and length options
 * @param tools the tools that the model may call
 * @param format the required response format
 */
public record InferenceRequest(
        String model,
        Input input,
        GenerationOptions options,
        List<Tool> tools,
        AnswerFormat format) {
    public InferenceRequest {
        tools = List.copyOf(tools);
    }

    /** Creates a request for plain text, without tools. */
    public InferenceRequest(String model, Input input, GenerationOptions options) {
        this(model, input, options, List.of(), new AnswerFormat.Text());
    }

    /** The model's input: a conversation or a raw prompt. */
    public sealed interface Input {
        /**
         * A conversation, rendered with the model's own chat template.
         *
         * @param messages oldest first, at least one
         */
        record Conversation(List<ChatMessage> messages) implements Input {
            public Conversation {
                messages = List.copyOf(messages);
            }
        }

        /**
         * A raw prompt, completed without a chat template.
         *
         * @param text the text to complete
         */
        record Prompt(String text) implements Input {}
    }

    /** Creates a chat request with default options. */
    public static InferenceRequest chat(String model, List<ChatMessage> messages) {
        return new InferenceRequest(
                model, new Input.Conversation(messages), GenerationOptions.DEFAULT);
    }

    /** Creates a chat request with a single user message and default options. */
    public static InferenceRequest ask(String model, String question) {
        return chat(model, List.of(ChatMessage.user(question)));
    }

    /** Creates a raw completion request with default options. */
    public static InferenceRequest prompt(String model, String text) {
        return new InferenceRequest(model, new Input.Prompt(text), GenerationOptions.DEFAULT);
    }

    /** Returns a copy with the given options. */
    public InferenceRequest with(GenerationOptions newOptions) {
        return new InferenceRequest(model, input, newOptions, tools, format);
    }

    /** Returns a copy with the given tools. */
    public InferenceRequest with(List<Tool> newTools) {
        return new InferenceRequest(model, input, options, newTools, format);
    }

    /** Returns a copy with the given response format. */
    public InferenceRequest with(AnswerFormat newFormat) {
        return new InferenceRequest(model, input, options, tools, newFormat);
    }
}
