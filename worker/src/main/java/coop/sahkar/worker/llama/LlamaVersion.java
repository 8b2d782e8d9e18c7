package coop.sahkar.worker.llama;

import static java.lang.foreign.ValueLayout.ADDRESS;

import java.lang.foreign.MemorySegment;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** The version that a library of llama.cpp says it has. */
record LlamaVersion(int major, int minor, int patch) implements Comparable<LlamaVersion> {
    /** As in {@code 0.9.0-dev}, which is what the builds of v0.9.0 call themselves. */
    private static final Pattern TEXT = Pattern.compile("v?(\\d{1,6})\\.(\\d{1,6})\\.(\\d{1,6}).*");

    static LlamaVersion of(Symbols symbols) {
        try {
            MemorySegment name = (MemorySegment) symbols.of("llama_version", ADDRESS).invokeExact();
            return parse(
                    name.equals(MemorySegment.NULL)
                            ? ""
                            : name.reinterpret(Long.MAX_VALUE).getString(0));
        } catch (Throwable t) {
            throw Symbols.broken(t);
        }
    }

    static LlamaVersion parse(String text) {
        Matcher numbers = TEXT.matcher(text);
        if (!numbers.matches()) {
            throw new UnsupportedLibraryException(
                    "llama.cpp calls its version \"%s\", which is none that Sahkar knows"
                            .formatted(text));
        }
        return new LlamaVersion(
                Integer.parseInt(numbers.group(1)),
                Integer.parseInt(numbers.group(2)),
                Integer.parseInt(numbers.group(3)));
    }

    @Override
    public int compareTo(LlamaVersion other) {
        int majors = Integer.compare(major, other.major);
        int minors = majors == 0 ? Integer.compare(minor, other.minor) : majors;
        return minors == 0 ? Integer.compare(patch, other.patch) : minors;
    }

    @Override
    public String toString() {
        return "v" + major + "." + minor + "." + patch;
    }
}
