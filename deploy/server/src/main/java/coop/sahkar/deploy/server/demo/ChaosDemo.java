package coop.sahkar.deploy.server.demo;

import coop.sahkar.base.HumanFormat;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.client.InferenceException;
import coop.sahkar.deploy.server.demo.ChaosRunner.Trial;
import coop.sahkar.deploy.server.demo.ChaosRunner.Victim;
import coop.sahkar.deploy.server.judge.Verdict;
import coop.sahkar.deploy.terminal.Quantiles;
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
 * Runs {@code sahkar demo --chaos}: kills a worker during each generation and shows that the text
 * continues. Prints the pause statistics on close, including on Ctrl-C.
 */
final class ChaosDemo implements AutoCloseable {
    private static final List<String> PROMPTS =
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
    private int completions;
    private int kills;
    private int identical;
    private int diverged;
    private int wrong;
    private int aborted;
    private boolean closed; // guarded by this

    /**
     * Creates the demo.
     *
     * @param out receives the generated text
     * @param note receives all other output, one line per call
     */
    ChaosDemo(ChaosRunner chaos, PrintWriter out, Consumer<String> note) {
        this.chaos = chaos;
        this.out = out;
        this.note = note;
    }

    /**
     * Runs the demo.
     *
     * @param prompt the prompt; empty to cycle through the built-in prompts
     * @param rounds the number of workers to kill
     * @return the exit code
     */
    int run(String prompt, int rounds) throws InterruptedException {
        Victim[] victims = Victim.values();
        for (int round = 0; round < rounds; round++) {
            String roundPrompt = prompt.isEmpty() ? PROMPTS.get(round % PROMPTS.size()) : prompt;
            runRound(roundPrompt, victims[round % victims.length]);
        }
        return wrong + aborted == 0 ? ExitCode.OK : ExitCode.FAILED;
    }

    private void runRound(String prompt, Victim victim) throws InterruptedException {
        Trial baseline = chaos.baseline(prompt);
        printStatus("");
        printStatus("> " + prompt);
        TerminalListener listener = new TerminalListener();
        Optional<Trial> result = generateWithKill(prompt, victim, baseline, listener);
        completions++;
        if (!listener.killedWorker.isEmpty()) {
            kills++;
            printStatus("  restarting %s ...".formatted(listener.killedWorker));
            chaos.restart(listener.killedWorker);
        }
        result.ifPresent(trial -> compareWithBaseline(prompt, baseline, trial));
        printStatus(summary());
    }

    private Optional<Trial> generateWithKill(
            String prompt, Victim victim, Trial baseline, TerminalListener listener) {
        try {
            int afterTokens = Math.max(1, baseline.tokens() / 3);
            Trial trial = chaos.generateWithKill(prompt, victim, afterTokens, listener);
            out.println();
            out.flush();
            printStatus(
                    "  %d tokens, each once; longest pause %d ms; %s text as without the kill"
                            .formatted(
                                    trial.tokens(),
                                    trial.pauseMillis(),
                                    trial.hasSameText(baseline) ? "the same" : "not the same"));
            recordPause(victim, trial);
            return Optional.of(trial);
        } catch (InferenceException | DemoException e) {
            out.println();
            out.flush();
            aborted++;
            printStatus("  the generation was aborted: " + e.getMessage());
            return Optional.empty();
        }
    }

    private synchronized void recordPause(Victim victim, Trial trial) {
        if (!trial.killed().isEmpty()) {
            pauses.computeIfAbsent(victim, _ -> new ArrayList<>()).add(trial.pauseMillis());
        }
    }

    private void compareWithBaseline(String prompt, Trial baseline, Trial trial) {
        if (trial.hasSameText(baseline)) {
            identical++;
            return;
        }
        Verdict verdict = chaos.judge(prompt, trial);
        diverged += verdict.isPlausible() ? 1 : 0;
        wrong += verdict.isPlausible() ? 0 : 1;
        printStatus("  it " + verdict.describe());
    }

    private String summary() {
        StringBuilder text = new StringBuilder();
        text.append(
                "  so far: %d completions, %d workers killed, %d texts identical"
                        .formatted(completions, kills, identical));
        appendCount(text, diverged, "with different wording");
        appendCount(text, wrong, "wrong");
        appendCount(text, aborted, "aborted");
        return text.toString();
    }

    private static void appendCount(StringBuilder text, int count, String label) {
        if (count > 0) {
            text.append(", %d %s".formatted(count, label));
        }
    }

    /** Prints nothing after close, because failures during shutdown are expected. */
    private synchronized void printStatus(String line) {
        if (!closed) {
            note.accept(line);
        }
    }

    @Override
    public synchronized void close() {
        if (!closed && !pauses.isEmpty()) {
            note.accept("\nPauses seen by the client, in milliseconds:\n\n" + pauseTable());
        }
        closed = true;
    }

    private String pauseTable() {
        Table table = new Table("KILLED", "COMPLETIONS", "P50", "P95", "LONGEST");
        List<Long> all = new ArrayList<>();
        for (Map.Entry<Victim, List<Long>> entry : pauses.entrySet()) {
            addRow(table, entry.getKey().name().toLowerCase(Locale.ROOT), entry.getValue());
            all.addAll(entry.getValue());
        }
        addRow(table, "all", all);
        return table.toString();
    }

    private static void addRow(Table table, String victimLabel, List<Long> millis) {
        table.row(
                victimLabel,
                millis.size(),
                (long) Quantiles.of(0.5, millis),
                (long) Quantiles.of(0.95, millis),
                (long) Quantiles.of(1, millis));
    }

    /** Prints generated text and kills as they happen. */
    private final class TerminalListener implements ChaosRunner.Listener {
        private String killedWorker = "";

        @Override
        public void onText(String text) {
            out.print(text);
            out.flush();
        }

        @Override
        public void onKilled(RouteStage stage) {
            out.flush();
            killedWorker = stage.workerId();
            printStatus(
                    "  [killed %s, which held layers %s]"
                            .formatted(stage.workerId(), HumanFormat.blocks(stage.span())));
        }
    }
}
