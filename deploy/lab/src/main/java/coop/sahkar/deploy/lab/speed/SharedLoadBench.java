package coop.sahkar.deploy.lab.speed;

import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.lab.common.Medians;
import coop.sahkar.deploy.lab.speed.ChatStreamClient.Message;
import coop.sahkar.deploy.lab.speed.ChatStreamClient.Reply;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.ToDoubleFunction;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * Measures what three chatting members get from a server while two coding agents work beside them.
 * Each agent sends a long system prompt and a large {@code max_tokens}, adds a tool result per
 * turn, and has one turn interrupted. Every server gets the same prompts.
 */
public final class SharedLoadBench {
    private static final int AGENTS = 2;
    private static final int MEMBERS = 3;

    /** The number of API keys that a run needs. */
    public static final int ACCOUNTS = AGENTS + MEMBERS;

    private static final List<String> WORDS =
            List.of(
                    ("the file has a list of names and each line is read by one small test that"
                                    + " checks its value")
                            .split(" ", -1));

    private static final int AGENT_TURNS = 6;
    private static final int INTERRUPTED_TURN = 3;
    private static final int CHUNKS_BEFORE_INTERRUPT = 3;
    private static final int ALL_CHUNKS = Integer.MAX_VALUE;
    private static final int MAX_ATTEMPTS = 10;
    private static final int TOOL_RESULTS_PER_SYSTEM_PROMPT = 10;

    /** These end an agent's response after a few tokens, like a short tool call. */
    private static final List<String> AGENT_STOPS = List.of(".", "\n", ",", " of", " the");

    private static final int CHAT_WORDS = 20;
    private static final int CHAT_TOKENS = 24;
    private static final int WARM_UP_CHATS = 2;
    private static final int CHATS_ALONE = 4;

    /** The time between a member's chats, as multiples of the pause. */
    private static final int MIN_CHAT_PAUSES = 2;

    private static final int MAX_CHAT_PAUSES = 6;

    private final ChatStreamClient server;
    private final int systemWords;
    private final Duration pause;
    private final CountDownLatch agentsDone = new CountDownLatch(1);

    /**
     * One server's results. The component names are JSON keys.
     *
     * @param aloneFirstTokenSeconds the median for a chat on the idle server
     * @param aloneTokensPerSecond likewise
     * @param chatsServed the chats that were served beside the agents
     * @param refused the chats and agent requests that ended in an error
     * @param medianFirstTokenSeconds of the chats beside the agents, including refused ones
     * @param medianTokensPerSecond of the served chats
     * @param agentsSeconds the time until both agents are done
     * @param agentTokensComputed the uncached prompt tokens of the agents' completed turns
     */
    public record Result(
            double aloneFirstTokenSeconds,
            double aloneTokensPerSecond,
            int chatsServed,
            int refused,
            double medianFirstTokenSeconds,
            double worstFirstTokenSeconds,
            double medianTokensPerSecond,
            double worstTokensPerSecond,
            double agentsSeconds,
            int agentTokensComputed) {
        /** The speed of the slowest chat relative to a chat on the idle server. */
        public double worstShareOfSpeedAlone() {
            return worstTokensPerSecond / aloneTokensPerSecond;
        }
    }

    private SharedLoadBench(ChatStreamClient server, int systemWords, Duration pause) {
        this.server = server;
        this.systemWords = systemWords;
        this.pause = pause;
    }

    /**
     * Runs the load.
     *
     * @param url the server's base URL, without {@code /v1}
     * @param keys {@link #ACCOUNTS} API keys: those of the agents, then those of the members
     * @param systemWords the length of an agent's system prompt, at about one token per word. A
     *     tool result is a tenth as long, and {@code max_tokens} is twice as large
     * @param pause the time between an agent's turns; all other pauses are multiples of it
     * @throws BenchException if a connection fails, or the server refuses a chat alone or every
     *     attempt of an agent's turn
     */
    public static Result run(
            String url, List<String> keys, int systemWords, Duration pause, Consumer<String> steps)
            throws InterruptedException {
        try (ChatStreamClient server = new ChatStreamClient(url)) {
            SharedLoadBench bench = new SharedLoadBench(server, systemWords, pause);
            steps.accept("measuring a chat alone");
            List<Reply> alone = bench.chatAlone(keys.getLast());
            steps.accept("measuring chats beside two agents");
            return bench.runTogether(keys, alone);
        }
    }

    private List<Reply> chatAlone(String key) throws InterruptedException {
        Random random = new Random(ACCOUNTS);
        List<Reply> replies = new ArrayList<>();
        for (int i = 0; i < WARM_UP_CHATS + CHATS_ALONE; i++) {
            replies.add(chat(key, random));
            requireServed(replies.getLast(), "a chat alone");
        }
        return replies.subList(WARM_UP_CHATS, replies.size());
    }

    private Result runTogether(List<String> keys, List<Reply> alone) throws InterruptedException {
        try (ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor()) {
            long startNanos = System.nanoTime();
            List<Future<List<Reply>>> clients = new ArrayList<>();
            for (int i = 0; i < ACCOUNTS; i++) {
                String key = keys.get(i);
                Random random = new Random(i);
                boolean isAgent = i < AGENTS;
                clients.add(
                        threads.submit(() -> isAgent ? agent(key, random) : member(key, random)));
            }
            try {
                List<Reply> turns = join(clients.subList(0, AGENTS));
                double seconds = (System.nanoTime() - startNanos) / 1e9;
                agentsDone.countDown();
                return result(alone, join(clients.subList(AGENTS, ACCOUNTS)), turns, seconds);
            } finally {
                threads.shutdownNow();
            }
        }
    }

    private static List<Reply> join(List<Future<List<Reply>>> clients) throws InterruptedException {
        List<Reply> replies = new ArrayList<>();
        for (Future<List<Reply>> client : clients) {
            try {
                replies.addAll(client.get());
            } catch (ExecutionException e) {
                Throwable cause = e.getCause() instanceof BenchException failure ? failure : e;
                throw new BenchException(String.valueOf(cause.getMessage()), e);
            }
        }
        return replies;
    }

    /** Chats until the agents are done, and at least once. */
    private List<Reply> member(String key, Random random) throws InterruptedException {
        List<Reply> replies = new ArrayList<>();
        while (true) {
            double pauses = random.nextDouble(MIN_CHAT_PAUSES, MAX_CHAT_PAUSES);
            boolean done =
                    agentsDone.await((long) (pauses * pause.toNanos()), TimeUnit.NANOSECONDS);
            if (done && !replies.isEmpty()) {
                return replies;
            }
            replies.add(chat(key, random));
        }
    }

    private Reply chat(String key, Random random) throws InterruptedException {
        String question =
                "Notes: " + words(CHAT_WORDS, random) + "\nNow write a story about a river.";
        return server.send(
                key,
                List.of(new Message("user", question)),
                Map.of("max_tokens", CHAT_TOKENS, "ignore_eos", true),
                ALL_CHUNKS);
    }

    /** Returns every attempt of every turn, except the interrupted request. */
    private List<Reply> agent(String key, Random random) throws InterruptedException {
        int maxTokens = 2 * systemWords;
        List<Reply> replies = new ArrayList<>();
        List<Message> history = new ArrayList<>();
        history.add(new Message("system", words(systemWords, random)));
        for (int turn = 0; turn < AGENT_TURNS; turn++) {
            String toolResult = words(systemWords / TOOL_RESULTS_PER_SYSTEM_PROMPT, random);
            String question = "\nWhat is the capital of France? Answer in one sentence.";
            history.add(new Message("user", "Tool result: " + toolResult + question));
            if (turn == INTERRUPTED_TURN) {
                Map<String, Object> endless = Map.of("max_tokens", maxTokens, "ignore_eos", true);
                var _ = server.send(key, history, endless, CHUNKS_BEFORE_INTERRUPT);
                Thread.sleep(pause);
            }
            Map<String, Object> options = Map.of("max_tokens", maxTokens, "stop", AGENT_STOPS);
            replies.add(server.send(key, history, options, ALL_CHUNKS));
            for (int i = 1; i < MAX_ATTEMPTS && !replies.getLast().isServed(); i++) {
                Thread.sleep(pause.multipliedBy(2));
                replies.add(server.send(key, history, options, ALL_CHUNKS));
            }
            requireServed(replies.getLast(), "an agent's turn " + MAX_ATTEMPTS + " times");
            String text = replies.getLast().text();
            history.add(new Message("assistant", text.isEmpty() ? "Done" : text));
            Thread.sleep(pause);
        }
        return replies;
    }

    /** A run without some of its work would report a misleadingly short time. */
    private static void requireServed(Reply reply, String request) {
        if (!reply.isServed()) {
            throw new BenchException("The server refused " + request + ": " + reply.error());
        }
    }

    private static String words(int count, Random random) {
        return random.ints(count, 0, WORDS.size())
                .mapToObj(WORDS::get)
                .collect(Collectors.joining(" "));
    }

    private static Result result(
            List<Reply> alone, List<Reply> chats, List<Reply> turns, double agentsSeconds) {
        List<Reply> served = chats.stream().filter(Reply::isServed).toList();
        long refused =
                Stream.concat(chats.stream(), turns.stream()).filter(r -> !r.isServed()).count();
        return new Result(
                median(alone, Reply::firstTokenSeconds),
                median(alone, Reply::tokensPerSecond),
                served.size(),
                (int) refused,
                median(chats, Reply::firstTokenSeconds),
                chats.stream().mapToDouble(Reply::firstTokenSeconds).max().orElse(0),
                median(served, Reply::tokensPerSecond),
                served.stream().mapToDouble(Reply::tokensPerSecond).min().orElse(0),
                agentsSeconds,
                turns.stream().mapToInt(Reply::computedTokens).sum());
    }

    private static double median(List<Reply> replies, ToDoubleFunction<Reply> figure) {
        return replies.isEmpty() ? 0 : Medians.of(replies.stream().mapToDouble(figure).toArray());
    }
}
