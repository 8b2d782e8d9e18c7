package coop.sahkar.model.gguf;

import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/**
 * The file name of one part of a multi-part model: {@code model-00002-of-00003.gguf}.
 *
 * @param stem the prefix that all parts share
 * @param number this part's number, from 1
 * @param count the number of parts
 */
public record PartName(String stem, int number, int count) {
    private static final Pattern PATTERN =
            Pattern.compile("(.*)-(\\d{5})-of-(\\d{5})\\.gguf", Pattern.CASE_INSENSITIVE);

    /**
     * Parses a file name or the end of a URL.
     *
     * @return empty if it does not name a part
     */
    public static Optional<PartName> of(String name) {
        Matcher matcher = PATTERN.matcher(name);
        if (!matcher.matches()) {
            return Optional.empty();
        }
        int number = Integer.parseInt(matcher.group(2));
        int count = Integer.parseInt(matcher.group(3));
        return number >= 1 && number <= count
                ? Optional.of(new PartName(matcher.group(1), number, count))
                : Optional.empty();
    }

    /** The name of another part of the same model. */
    public String part(int partNumber) {
        return "%s-%05d-of-%05d.gguf".formatted(stem, partNumber, count);
    }

    /** The names of all parts, in order. */
    public List<String> allParts() {
        List<String> names = new ArrayList<>();
        for (int i = 1; i <= count; i++) {
            names.add(part(i));
        }
        return names;
    }
}
