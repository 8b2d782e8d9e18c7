package coop.sahkar.deploy.lab.speed;

import coop.sahkar.client.ChatMessage;
import coop.sahkar.deploy.lab.speed.MultiTurnBench.Turn;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.stream.Collectors;

/**
 * Measures the time to first token of chats that share only a long system prompt, against the same
 * chats without it. The servers alternate chat by chat.
 */
public final class SharedPrefixBench {
    private static final List<String> WORDS =
            List.of(
                    "the", "of", "a", "to", "file", "line", "path", "tool", "read", "write", "text",
                    "name", "list", "test", "code", "user", "call", "when", "not", "with");

    private static final List<String> THINGS =
            List.of(
                    "bread", "snow", "glass", "rust", "wool", "salt", "honey", "steel", "paper",
                    "chalk", "amber", "cork");

    private final List<MultiTurnBench> servers;
    private final List<List<Turn>> withoutPrefix = new ArrayList<>();
    private final List<List<Turn>> withPrefix = new ArrayList<>();

    /**
     * One server's results. The component names are JSON keys.
     *
     * @param promptTokens the length of a chat with the system prompt
     * @param cachedTokens how many of those came from the prefix cache in the last chat
     * @param aloneMillis the median time to first token without the system prompt
     * @param firstMillis the time to first token of the first chat with it
     * @param laterMillis the median for the later chats with it
     */
    public record Result(
            int promptTokens,
            int cachedTokens,
            double aloneMillis,
            double firstMillis,
            double laterMillis) {
        /** The time to first token of a later chat, relative to one without the system prompt. */
        public double slowdown() {
            return laterMillis / aloneMillis;
        }
    }

    public SharedPrefixBench(List<MultiTurnBench> servers) {
        this.servers = List.copyOf(servers);
        for (MultiTurnBench _ : servers) {
            withoutPrefix.add(new ArrayList<>());
            withPrefix.add(new ArrayList<>());
        }
    }

    /**
     * Runs the chats.
     *
     * @param sharedWords the length of the system prompt, at about one token per word
     * @param chats at least 2
     * @return the results of each server
     */
    public List<Result> run(int sharedWords, int chats) {
        String systemPrompt =
                new Random(1)
                        .ints(sharedWords, 0, WORDS.size())
                        .mapToObj(WORDS::get)
                        .collect(Collectors.joining(" "));
        servers.forEach(server -> server.turn(List.of(question("warm", 0))));
        for (int chat = 0; chat < chats; chat++) {
            for (int server = 0; server < servers.size(); server++) {
                MultiTurnBench bench = servers.get(server);
                withoutPrefix.get(server).add(bench.turn(List.of(question("old", chat))));
                List<ChatMessage> messages =
                        List.of(ChatMessage.system(systemPrompt), question("new", chat));
                withPrefix.get(server).add(bench.turn(messages));
            }
        }
        List<Result> results = new ArrayList<>();
        for (int server = 0; server < servers.size(); server++) {
            results.add(result(withoutPrefix.get(server), withPrefix.get(server)));
        }
        return results;
    }

    private static Result result(List<Turn> without, List<Turn> with) {
        Turn last = with.getLast();
        return new Result(
                last.promptTokens(),
                last.cachedTokens(),
                MultiTurnBench.medianMillis(without),
                with.getFirst().firstTokenMillis(),
                MultiTurnBench.medianMillis(with.subList(1, with.size())));
    }

    /** A different user message for each chat. */
    private static ChatMessage question(String kind, int chat) {
        String thing = THINGS.get(chat % THINGS.size());
        return ChatMessage.user(
                "%s is what I have %d of. What is %s %s good for, and where does it come from?"
                        .formatted(thing, chat + 1, kind, thing));
    }
}
