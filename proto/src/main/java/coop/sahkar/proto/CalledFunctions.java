package coop.sahkar.proto;

import java.util.ArrayList;
import java.util.List;

/** Accumulates the parsed parts of a completion into its text and its tool calls. */
@Internal
public final class CalledFunctions {
    private final StringBuilder text = new StringBuilder();
    private final List<String> names = new ArrayList<>();
    private final List<StringBuilder> arguments = new ArrayList<>();

    /** Adds the next part. */
    public void add(CallReader.Part part) {
        if (part instanceof CallReader.Part.Text fragment) {
            text.append(fragment.text());
        } else if (part instanceof CallReader.Part.Begun call) {
            names.add(call.name());
            arguments.add(new StringBuilder());
        } else if (part instanceof CallReader.Part.Arguments fragment) {
            arguments.get(fragment.index()).append(fragment.more());
        }
    }

    public String text() {
        return text.toString();
    }

    public int count() {
        return names.size();
    }

    public String name(int index) {
        return names.get(index);
    }

    public String arguments(int index) {
        return arguments.get(index).toString();
    }
}
