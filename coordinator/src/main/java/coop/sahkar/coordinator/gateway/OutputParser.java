package coop.sahkar.coordinator.gateway;

import coop.sahkar.proto.CallReader;
import coop.sahkar.proto.CallRules;
import coop.sahkar.proto.CallSyntax;
import coop.sahkar.proto.v1.Started;
import coop.sahkar.proto.v1.ThoughtMarks;
import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import org.jspecify.annotations.Nullable;

/**
 * Tells what a model thinks from what it says, and that from calls of functions, as an answer
 * comes. Thoughts stand at its beginning only. Owned by whoever writes the answer.
 *
 * <p>Some models call a tool without closing their reasoning, and others only draft a call there.
 * So reasoning is held back from a call on: it stays reasoning unless the response ends with the
 * call.
 */
final class OutputParser {
    /**
     * What more of an answer came to.
     *
     * @param thought may be empty
     * @param parts what it says behind that
     */
    record Chunk(String thought, List<CallReader.Part> parts) {}

    private enum State {
        /** Before anything that tells whether it thinks. */
        BEGINNING,
        /** Within thoughts. */
        THINKING,
        /** Within reasoning, from the start of a tool call on. */
        CALL_IN_REASONING,
        /** In the blanks behind thoughts, which are not told. */
        BEHIND,
        /** In what it says. */
        SAYING
    }

    /** How the head writes the start of a tool call. */
    private static final String CALL_START = "<tool_call>\n{";

    private final ThoughtMarks marks;
    private final @Nullable CallReader calls;
    private final Set<String> toolNames;
    private final StringBuilder held = new StringBuilder();
    private State state;
    private boolean thought;

    private OutputParser(Started started, @Nullable CallRules rules) {
        this.marks = started.getThoughts();
        this.calls = rules == null ? null : rules.reader(started);
        this.toolNames = rules == null ? Set.of() : rules.names();
        state = marks.getEnd().isEmpty() ? State.SAYING : State.BEGINNING;
    }

    /**
     * Reads an answer that begins; null if all of it is text.
     *
     * @param rules what is taken for a call; null if nothing is
     */
    static @Nullable OutputParser of(Started started, @Nullable CallRules rules) {
        return rules == null && !started.hasThoughts() ? null : new OutputParser(started, rules);
    }

    /** The answer goes on; all of it is text where {@code reader} is null. */
    static Chunk more(@Nullable OutputParser reader, String text) {
        return reader == null ? new Chunk("", text(text)) : reader.read(text);
    }

    private static List<CallReader.Part> text(String text) {
        return text.isEmpty() ? List.of() : List.of(new CallReader.Part.Text(text));
    }

    /** How many calls have begun. */
    int calls() {
        return calls == null ? 0 : calls.calls();
    }

    /** The answer goes on. */
    Chunk read(String text) {
        if (state == State.SAYING) {
            return new Chunk("", said(text));
        }
        int searched = Math.max(0, held.length() - marks.getEnd().length());
        held.append(text);
        if (state == State.CALL_IN_REASONING && held.indexOf(marks.getEnd(), searched) >= 0) {
            state = State.THINKING;
        }
        if (state == State.BEGINNING) {
            begin();
        }
        String thoughts = state == State.THINKING ? think() : "";
        return new Chunk(
                thoughts, state == State.BEHIND || state == State.SAYING ? say() : List.of());
    }

    /** Tolerates an opening tag that the prompt already has, and a closing tag without one. */
    private void begin() {
        String text = held.toString().stripLeading();
        if (text.startsWith(marks.getBegin())) {
            held.setLength(0);
            held.append(text.substring(marks.getBegin().length()));
            state = State.THINKING;
        } else if (text.startsWith(marks.getEnd())) {
            state = State.THINKING;
        } else if (!marks.getBegin().startsWith(text) && !marks.getEnd().startsWith(text)) {
            state = marks.getBegun() ? State.THINKING : State.SAYING;
        }
    }

    /** Thoughts, but for what may be the beginning of their end. */
    private String think() {
        int end = held.indexOf(marks.getEnd());
        int call = calls == null ? -1 : held.indexOf(CALL_START);
        int sure;
        if (end >= 0) {
            sure = end;
            state = State.BEHIND;
        } else if (call >= 0) {
            sure = call;
            state = State.CALL_IN_REASONING;
        } else {
            int partialCall = calls == null ? 0 : partialMatch(CALL_START);
            sure = held.length() - Math.max(partialMatch(marks.getEnd()), partialCall);
        }
        String told = held.substring(0, sure);
        held.delete(0, end >= 0 ? end + marks.getEnd().length() : sure);
        String more = thought ? told : told.stripLeading();
        thought |= !more.isEmpty();
        return more;
    }

    /** The length of the longest suffix of the held text that starts {@code tag}. */
    private int partialMatch(String tag) {
        for (int length = Math.min(tag.length() - 1, held.length()); length > 0; length--) {
            if (tag.startsWith(held.substring(held.length() - length))) {
                return length;
            }
        }
        return 0;
    }

    private List<CallReader.Part> say() {
        String text = held.toString();
        if (state == State.BEHIND) {
            text = text.stripLeading();
            state = text.isEmpty() ? state : State.SAYING;
        }
        held.setLength(0);
        return said(text);
    }

    private List<CallReader.Part> said(String text) {
        return calls == null ? text(text) : calls.read(text);
    }

    /** The answer is complete. */
    Chunk end() {
        String rest = held.toString();
        held.setLength(0);
        boolean thinks =
                switch (state) {
                    case BEGINNING -> marks.getBegun();
                    case THINKING -> true;
                    case CALL_IN_REASONING -> !onlyCalls(rest);
                    case BEHIND, SAYING -> false;
                };
        List<CallReader.Part> parts = new ArrayList<>(thinks ? List.of() : said(rest));
        if (calls != null) {
            parts.addAll(calls.end());
        }
        return new Chunk(thinks ? rest : "", parts);
    }

    /** Whether the text consists of complete calls of offered tools. */
    private boolean onlyCalls(String text) {
        CallRules any = new CallRules(toolNames, true);
        CallReader trial = new CallReader(CallSyntax.TAGGED, any);
        List<CallReader.Part> parts = new ArrayList<>(trial.read(text));
        parts.addAll(trial.end());
        return parts.getLast() instanceof CallReader.Part.Ended
                && parts.stream().noneMatch(CallReader.Part.Text.class::isInstance);
    }
}
