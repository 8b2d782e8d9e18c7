package coop.sahkar.deploy.bench;

import coop.sahkar.client.ChatMessage;
import coop.sahkar.deploy.bench.MultiTurnBench.Turn;
import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.stream.Collectors;

/**
 * How soon chats begin that share long instructions and nothing else, beside the same chats without
 * them. Who is compared takes turns, chat by chat.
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
    private final List<List<Turn>> alone = new ArrayList<>();
    private final List<List<Turn>> instructed = new ArrayList<>();

    /**
     * What one server did.
     *
     * @param promptTokens of a chat with instructions
     * @param cachedTokens of those, how many were not computed in the last chat
     * @param aloneMillis median time to the first token without instructions
     * @param firstMillis the same of the first chat with them
     * @param laterMillis the median of those after it
     */
    public record Result(
            int promptTokens,
            int cachedTokens,
            double aloneMillis,
            double firstMillis,
            double laterMillis) {
        /** How many times as long a later chat takes as one without instructions. */
        public double times() {
            return laterMillis / aloneMillis;
        }
    }

    public SharedPrefixBench(List<MultiTurnBench> servers) {
        this.servers = List.copyOf(servers);
        for (MultiTurnBench _ : servers) {
            alone.add(new ArrayList<>());
            instructed.add(new ArrayList<>());
        }
    }

    /**
     * Has the chats.
     *
     * @param sharedWords of the instructions; about as many tokens
     * @param chats at least 2
     * @return what each server did
     */
    public List<Result> run(int sharedWords, int chats) {
        String instructions =
                new Random(1)
                        .ints(sharedWords, 0, WORDS.size())
                        .mapToObj(WORDS::get)
                        .collect(Collectors.joining(" "));
        servers.forEach(server -> server.turn(List.of(question("warm", 0))));
        for (int chat = 0; chat < chats; chat++) {
            for (int server = 0; server < servers.size(); server++) {
                MultiTurnBench asked = servers.get(server);
                alone.get(server).add(asked.turn(List.of(question("old", chat))));
                List<ChatMessage> whole =
                        List.of(ChatMessage.system(instructions), question("new", chat));
                instructed.get(server).add(asked.turn(whole));
            }
        }
        List<Result> figures = new ArrayList<>();
        for (int server = 0; server < servers.size(); server++) {
            figures.add(figures(alone.get(server), instructed.get(server)));
        }
        return figures;
    }

    private static Result figures(List<Turn> without, List<Turn> with) {
        Turn last = with.getLast();
        return new Result(
                last.promptTokens(),
                last.cachedTokens(),
                MultiTurnBench.medianMillis(without),
                with.getFirst().firstTokenMillis(),
                MultiTurnBench.medianMillis(with.subList(1, with.size())));
    }

    /** Each chat asks something else. */
    private static ChatMessage question(String kind, int chat) {
        String thing = THINGS.get(chat % THINGS.size());
        return ChatMessage.user(
                "%s is what I have %d of. What is %s %s good for, and where does it come from?"
                        .formatted(thing, chat + 1, kind, thing));
    }
}
