package coop.sahkar.proto;

import coop.sahkar.proto.Problem.Mention;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.function.UnaryOperator;

/**
 * A message in which the parts that identify a machine are marked, so that the gateway can render
 * it for callers who may not see names. Build one with {@link #format}: string concatenation loses
 * the marks.
 *
 * @param text the message as operators see it
 * @param mentions the marked parts, in order and without overlap
 */
@Internal
public record MarkedText(String text, List<Mention> mentions) {
    public static final MarkedText EMPTY = of("");

    private static final String PLACEHOLDER = "%s";

    /** Marks that do not fit the text, as a peer may send them, hide all of it. */
    public MarkedText {
        mentions =
                fit(text, mentions)
                        ? List.copyOf(mentions)
                        : List.of(new Mention(0, text.length(), "", ""));
    }

    private static boolean fit(String text, List<Mention> mentions) {
        int position = 0;
        for (Mention mention : mentions) {
            if (mention.start() < position || mention.end() < mention.start()) {
                return false;
            }
            position = mention.end();
        }
        return position <= text.length();
    }

    /** A text that every caller may see. */
    public static MarkedText of(String text) {
        return new MarkedText(text, List.of());
    }

    /** A worker's id, which visitors see as its label. */
    public static MarkedText worker(String workerId) {
        return from(workerId, workerId, PLACEHOLDER);
    }

    /** A list of workers' ids, separated by commas. */
    public static MarkedText workers(Collection<String> workerIds) {
        return join(", ", workerIds.stream().map(MarkedText::worker).toList());
    }

    /**
     * A worker's own words, which may hold any name, address or path.
     *
     * @param substitute what visitors see instead; {@code %s} stands for the worker's label
     */
    public static MarkedText from(String workerId, String text, String substitute) {
        return new MarkedText(text, List.of(new Mention(0, text.length(), workerId, substitute)));
    }

    /**
     * Replaces each {@code %s} with the next argument, and keeps the marks of those that have any.
     */
    public static MarkedText format(String template, Object... arguments) {
        String[] literals = template.split(PLACEHOLDER, -1);
        if (literals.length != arguments.length + 1) {
            throw new IllegalArgumentException("the arguments do not match " + template);
        }
        List<MarkedText> parts = new ArrayList<>(List.of(of(literals[0])));
        for (int i = 0; i < arguments.length; i++) {
            parts.add(
                    arguments[i] instanceof MarkedText marked
                            ? marked
                            : of(String.valueOf(arguments[i])));
            parts.add(of(literals[i + 1]));
        }
        return join("", parts);
    }

    public static MarkedText join(String separator, List<MarkedText> parts) {
        StringBuilder text = new StringBuilder();
        List<Mention> mentions = new ArrayList<>();
        for (int i = 0; i < parts.size(); i++) {
            int offset = text.append(i == 0 ? "" : separator).length();
            text.append(parts.get(i).text);
            for (Mention mention : parts.get(i).mentions) {
                mentions.add(moved(mention, offset + mention.start(), offset + mention.end()));
            }
        }
        return new MarkedText(text.toString(), mentions);
    }

    /** Returns at most the first {@code length} characters; a part that is cut stays marked. */
    public MarkedText prefix(int length) {
        if (length >= text.length()) {
            return this;
        }
        return new MarkedText(
                text.substring(0, length),
                mentions.stream()
                        .filter(mention -> mention.start() < length)
                        .map(mention ->
                                moved(mention, mention.start(), Math.min(length, mention.end())))
                        .toList());
    }

    private static Mention moved(Mention mention, int start, int end) {
        return new Mention(start, end, mention.workerId(), mention.substitute());
    }

    /** Returns a copy that calls each worker by its machine's name instead of its id. */
    public MarkedText named(UnaryOperator<String> names) {
        return replace(names, UnaryOperator.identity());
    }

    /** Returns a copy in which each worker's own report is edited. */
    public MarkedText mapReports(UnaryOperator<String> edit) {
        return replace(UnaryOperator.identity(), edit);
    }

    private MarkedText replace(UnaryOperator<String> ids, UnaryOperator<String> reports) {
        List<MarkedText> parts = new ArrayList<>();
        int position = 0;
        for (Mention mention : mentions) {
            String marked = text.substring(mention.start(), mention.end());
            parts.add(of(text.substring(position, mention.start())));
            parts.add(
                    from(
                            mention.workerId(),
                            (marked.equals(mention.workerId()) ? ids : reports).apply(marked),
                            mention.substitute()));
            position = mention.end();
        }
        parts.add(of(text.substring(position)));
        return join("", parts);
    }

    /** Returns the text for a visitor, given the label of each worker id. */
    public String anonymized(UnaryOperator<String> label) {
        StringBuilder visible = new StringBuilder();
        int position = 0;
        for (Mention mention : mentions) {
            visible.append(text, position, mention.start())
                    .append(
                            mention.substitute()
                                    .replace(PLACEHOLDER, label.apply(mention.workerId())));
            position = mention.end();
        }
        return visible.append(text, position, text.length()).toString();
    }

    public boolean isEmpty() {
        return text.isEmpty();
    }
}
