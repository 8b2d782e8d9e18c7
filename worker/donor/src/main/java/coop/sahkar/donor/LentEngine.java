package coop.sahkar.donor;

import coop.sahkar.base.ModelNames;
import coop.sahkar.worker.external.EngineStatus;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Describes an external engine to its donor: in the terminal, on the page and in commands. */
public record LentEngine(String url, EngineStatus status) {
    /** The status during a pause, when the worker does not call the engine. */
    public static final EngineStatus UNKNOWN = new EngineStatus("", "", List.of(), 0, 0);

    /** An engine may have dozens of models that the pool lacks. */
    private static final int MAX_PROBLEMS = 3;

    public boolean isServing() {
        return !served().isEmpty();
    }

    /** True while the worker sends the engine requests of its own. */
    boolean isTesting() {
        return status.models().stream()
                .anyMatch(model -> model.problem().equals(EngineStatus.TESTING));
    }

    private List<String> served() {
        return status.models().stream()
                .filter(model -> status.problem().isEmpty() && serves(model))
                .map(model -> ModelNames.of(model.modelId()))
                .distinct()
                .toList();
    }

    private static boolean serves(EngineStatus.Model model) {
        return model.problem().isEmpty() && !model.modelId().isEmpty();
    }

    /** What an attached worker is doing, for its status line. */
    public String activity() {
        if (!status.problem().isEmpty() || status.product().isEmpty()) {
            return "Waiting for the engine at " + url;
        }
        List<String> served = served();
        if (served.isEmpty()) {
            return (isTesting() ? "Testing a model of " : "Serving no model of ")
                    + status.product();
        }
        return "Serving %s with %s, %s"
                .formatted(
                        served.size() == 1 ? served.getFirst() : count(served.size(), "model"),
                        status.product(),
                        status.sessions() == 0 ? "idle" : count(status.sessions(), "session"));
    }

    /** A line for the engine, then its problem or a line for each model, the served ones first. */
    public List<String> lines() {
        String title =
                "Engine: " + (status.product().isEmpty() ? url : status.product() + " at " + url);
        Stream<String> details =
                status.problem().isEmpty()
                        ? status.models().stream()
                                .sorted(Comparator.comparing(model -> !serves(model)))
                                .map(LentEngine::describe)
                        : Stream.of(printable(status.problem()));
        return Stream.concat(Stream.of(title), details).toList();
    }

    /** Records why the engine serves nothing. Unused models are no problem while one serves. */
    public void updateProblems(Problems problems) {
        String unserved =
                status.models().stream()
                        .filter(_ -> status.problem().isEmpty() && !isServing() && !isTesting())
                        .limit(MAX_PROBLEMS)
                        .map(LentEngine::describe)
                        .collect(Collectors.joining(" "));
        update(problems, Problems.Kind.ENGINE, printable(status.problem()));
        update(problems, Problems.Kind.ENGINE_MODELS, unserved);
    }

    private static void update(Problems problems, Problems.Kind kind, String message) {
        if (message.isEmpty()) {
            problems.resolve(kind);
        } else {
            var _ = problems.record(kind, message);
        }
    }

    private static String describe(EngineStatus.Model model) {
        if (!serves(model)) {
            return printable(model.name() + " is not served. " + model.problem());
        }
        return printable(
                String.format(
                        Locale.ENGLISH,
                        "%s is served as %s: %s, a context of %,d tokens, %s",
                        model.name(),
                        ModelNames.of(model.modelId()),
                        model.ownWeights() ? "your own copy" : "the published file",
                        model.contextLength(),
                        count(model.slots(), "slot")));
    }

    private static String count(int number, String noun) {
        return number + " " + noun + (number == 1 ? "" : "s");
    }

    /** Names and errors come from the engine, which must not control the terminal. */
    private static String printable(String text) {
        return text.replaceAll("[\\p{Cc}\\p{Cf}]", " ");
    }
}
