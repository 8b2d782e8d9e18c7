package coop.sahkar.deploy.cli;

import coop.sahkar.client.InferenceException;
import coop.sahkar.deploy.bench.Quantiles;
import coop.sahkar.deploy.demo.ChaosRunner;
import coop.sahkar.deploy.demo.ChaosRunner.Trial;
import coop.sahkar.deploy.demo.ChaosRunner.Victim;
import coop.sahkar.deploy.demo.DemoException;
import coop.sahkar.deploy.judge.Verdict;
import coop.sahkar.deploy.terminal.HumanFormat;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.proto.RouteStage;
import java.io.PrintWriter;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.function.Consumer;

/**
 * {@code sahkar demo --chaos}: answers that outlive their workers, for people to watch. When it is
 * closed, by Ctrl-C too, it tells the pauses.
 */
final class ChaosDemo implements AutoCloseable {
    private static final List<String> QUESTIONS =
            List.of(
                    "Tell me a story.",
                    "What is a worker?",
                    "What is a coordinator?",
                    "Who are you?",
                    "What is a co-operative?");

    private final ChaosRunner chaos;
    private final PrintWriter out;
    private final Consumer<String> note;
    private final Map<Victim, List<Long>> pauses = new EnumMap<>(Victim.class); // guarded by this
    private int answers;
    private int killed;
    private int same;
    private int otherWords;
    private int wrong;
    private int broken;
    private boolean closed; // guarded by this

    /**
     * @param out where answers go
     * @param note where everything else goes, a line at a time
     */
    ChaosDemo(ChaosRunner chaos, PrintWriter out, Consumer<String> note) {
        this.chaos = chaos;
        this.out = out;
        this.note = note;
    }

    /**
     * Shows it.
     *
     * @param question empty: one after the other
     * @param rounds how often a worker is killed
     * @return the exit code
     */
    int run(String question, int rounds) throws InterruptedException {
        Victim[] victims = Victim.values();
        for (int round = 0; round < rounds; round++) {
            String asked = question.isEmpty() ? QUESTIONS.get(round % QUESTIONS.size()) : question;
            round(asked, victims[round % victims.length]);
        }
        return wrong + broken == 0 ? ExitCode.OK : ExitCode.FAILED;
    }

    private void round(String question, Victim victim) throws InterruptedException {
        Trial calm = chaos.undisturbed(question);
        say("");
        say("> " + question);
        TerminalListener screen = new TerminalListener();
        Optional<Trial> heard = hear(question, victim, calm, screen);
        answers++;
        if (!screen.killed.isEmpty()) {
            killed++;
            say("  starting %s again ...".formatted(screen.killed));
            chaos.revive(screen.killed);
        }
        heard.ifPresent(ordeal -> judge(question, calm, ordeal));
        say(summary());
    }

    private Optional<Trial> hear(
            String question, Victim victim, Trial calm, TerminalListener screen) {
        try {
            int afterTokens = Math.max(1, calm.tokens() / 3);
            Trial ordeal = chaos.disturbed(question, victim, afterTokens, screen);
            out.println();
            out.flush();
            say(
                    "  %d tokens, each once; longest pause %d ms; %s text as without the kill"
                            .formatted(
                                    ordeal.tokens(),
                                    ordeal.pauseMillis(),
                                    ordeal.saysWhat(calm) ? "the same" : "not the same"));
            felt(victim, ordeal);
            return Optional.of(ordeal);
        } catch (InferenceException | DemoException e) {
            out.println();
            out.flush();
            broken++;
            say("  the answer broke off: " + e.getMessage());
            return Optional.empty();
        }
    }

    private synchronized void felt(Victim victim, Trial ordeal) {
        if (!ordeal.killed().isEmpty()) {
            pauses.computeIfAbsent(victim, _ -> new ArrayList<>()).add(ordeal.pauseMillis());
        }
    }

    private void judge(String question, Trial calm, Trial ordeal) {
        if (ordeal.saysWhat(calm)) {
            same++;
            return;
        }
        Verdict verdict = chaos.judge(question, ordeal);
        otherWords += verdict.right() ? 1 : 0;
        wrong += verdict.right() ? 0 : 1;
        say("  it " + verdict.inWords());
    }

    private String summary() {
        StringBuilder text = new StringBuilder();
        text.append(
                "  so far: %d answers, %d workers killed, %d texts the same"
                        .formatted(answers, killed, same));
        append(text, otherWords, "in other words");
        append(text, wrong, "wrong");
        append(text, broken, "broken off");
        return text.toString();
    }

    private static void append(StringBuilder text, int count, String what) {
        if (count > 0) {
            text.append(", %d %s".formatted(count, what));
        }
    }

    /** Not once it is over: what ends with the process is no news. */
    private synchronized void say(String line) {
        if (!closed) {
            note.accept(line);
        }
    }

    @Override
    public synchronized void close() {
        if (!closed && !pauses.isEmpty()) {
            note.accept("\nPauses of the reader, in milliseconds:\n\n" + table());
        }
        closed = true;
    }

    private String table() {
        Table table = new Table("KILLED", "ANSWERS", "P50", "P95", "LONGEST");
        List<Long> all = new ArrayList<>();
        for (Map.Entry<Victim, List<Long>> one : pauses.entrySet()) {
            row(table, one.getKey().name().toLowerCase(Locale.ROOT), one.getValue());
            all.addAll(one.getValue());
        }
        row(table, "all", all);
        return table.toString();
    }

    private static void row(Table table, String killed, List<Long> millis) {
        table.row(
                killed,
                millis.size(),
                (long) Quantiles.of(0.5, millis),
                (long) Quantiles.of(0.95, millis),
                (long) Quantiles.of(1, millis));
    }

    /** Where the answer appears. */
    private final class TerminalListener implements ChaosRunner.Listener {
        private String killed = "";

        @Override
        public void text(String text) {
            out.print(text);
            out.flush();
        }

        @Override
        public void killed(RouteStage stage) {
            out.flush();
            killed = stage.workerId();
            say(
                    "  [killed %s, which held blocks %s]"
                            .formatted(stage.workerId(), HumanFormat.blocks(stage.span())));
        }
    }
}
