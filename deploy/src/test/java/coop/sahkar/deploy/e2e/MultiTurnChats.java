package coop.sahkar.deploy.e2e;

import coop.sahkar.client.ChatMessage;
import coop.sahkar.client.Completion;
import coop.sahkar.client.GenerationOptions;
import coop.sahkar.client.InferenceClient;
import coop.sahkar.client.InferenceRequest;
import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** Runs greedy chats of several turns, for tests of the prefix cache. */
final class MultiTurnChats {
    private static final int MAX_TOKENS = 8;

    /** Tokens per word are estimated from messages of this many words and of twice as many. */
    private static final int CALIBRATION_WORDS = 10;

    private final InferenceClient client;
    private final String model;

    /**
     * The second turn of one chat.
     *
     * @param chat the first message, its reply and a second message
     * @param completion the completion, with usage and timings
     */
    record Turn(List<ChatMessage> chat, Completion completion) {
        Turn {
            chat = List.copyOf(chat);
        }

        String text() {
            return completion.text();
        }

        int promptTokens() {
            return completion.usage().promptTokens();
        }

        /** The prompt tokens served from the previous turn's cached prefix. */
        int cachedTokens() {
            return completion.usage().cachedTokens();
        }
    }

    MultiTurnChats(InferenceClient client, String model) {
        this.client = client;
        this.model = model;
    }

    /**
     * Runs two-turn chats with distinct prefixes. The chats are the same for any server with the
     * same model.
     *
     * @param historyTokens the approximate length of the first message, including the chat template
     */
    List<Turn> run(int historyTokens, int chats) {
        int baseTokens = countPromptTokens(CALIBRATION_WORDS);
        int tokensPerWord =
                Math.max(
                        1,
                        (countPromptTokens(2 * CALIBRATION_WORDS) - baseTokens)
                                / CALIBRATION_WORDS);
        int words = Math.max(1, CALIBRATION_WORDS + (historyTokens - baseTokens) / tokensPerWord);
        List<Turn> turns = new ArrayList<>();
        for (int chat = 0; chat < chats; chat++) {
            ChatMessage first = ChatMessage.user(history(words, chat));
            String reply = client.complete(request(List.of(first))).text();
            turns.add(
                    turn(
                            List.of(
                                    first,
                                    ChatMessage.assistant(reply),
                                    ChatMessage.user("And then?"))));
        }
        return turns;
    }

    /** Runs a single request. */
    Turn turn(List<ChatMessage> chat) {
        return new Turn(chat, client.complete(request(chat)));
    }

    private InferenceRequest request(List<ChatMessage> messages) {
        GenerationOptions greedy =
                GenerationOptions.builder().temperature(0).maxTokens(MAX_TOKENS).build();
        return InferenceRequest.chat(model, messages).with(greedy);
    }

    /**
     * Each length has its own chat number, so that these prompts share no prefix with any other.
     */
    private int countPromptTokens(int words) {
        String label = words == CALIBRATION_WORDS ? "Chat 8" : "Chat 9";
        ChatMessage message = ChatMessage.user(history(words, 0).replace("Chat 0", label));
        return client.complete(request(List.of(message))).usage().promptTokens();
    }

    private static String history(int words, int chat) {
        return IntStream.range(0, words)
                .mapToObj(i -> i % 7 == chat % 7 ? "share" : "machine")
                .collect(Collectors.joining(" ", "Chat " + chat + ": ", ""));
    }
}
