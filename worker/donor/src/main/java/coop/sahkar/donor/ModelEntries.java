package coop.sahkar.donor;

import coop.sahkar.base.ModelFilter;
import coop.sahkar.base.ModelNames;
import coop.sahkar.base.Spelling;
import coop.sahkar.model.gguf.GgufFileName;
import coop.sahkar.model.hub.HubName;
import coop.sahkar.model.manifest.DefaultName;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/**
 * The entries of {@code --models} and {@code --refuse-models}. A file, a folder or a hub reference
 * is reduced to the name that {@code publish} derives from it. The pool receives only that name, so
 * that a coordinator of any release matches the same models as the worker.
 */
final class ModelEntries {
    private static final Pattern PART_NUMBER = Pattern.compile("-\\d{5}-of-\\d{5}$");
    private static final Pattern REPOSITORY_SUFFIX = Pattern.compile("(?i)(?<=.)[-_]gguf$");

    private ModelEntries() {}

    /**
     * Parses a list as people type it.
     *
     * @throws IllegalArgumentException if it is invalid
     */
    static List<String> parse(String text) {
        List<String> entries = ModelFilter.parseEntries(text, ModelEntries::toName);
        // These are parts of many names, but are never meant so.
        if (entries.contains("all") || entries.contains("none")) {
            throw new IllegalArgumentException(
                    "name some models, or run 'sahkar pause' to serve none");
        }
        return entries;
    }

    private static String toName(String typed) {
        String path = typed.replace('\\', '/').replaceFirst("(?i)(?<=\\.gguf)\\?.*|/+$|…$", "");
        String last = GgufFileName.lastSegment(path);
        String name;
        if (GgufFileName.isGguf(last)) {
            name = sanitize(GgufFileName.stem(last));
        } else if (path.contains("/")) {
            name =
                    HubName.of(path, "")
                            .filter(hub -> hub.path().isEmpty() || path.contains("://"))
                            .map(ModelEntries::ofRepository)
                            .orElseGet(() -> sanitize(withoutSuffixes(last)));
        } else {
            name = withoutSuffixes(path);
        }
        return name.isEmpty() ? typed : name;
    }

    private static String ofRepository(HubName hub) {
        String name = sanitize(withoutSuffixes(GgufFileName.lastSegment(hub.repository())));
        String quantization = hub.quantization().toLowerCase(Locale.ROOT);
        return name.contains(quantization) ? name : name + "*" + quantization;
    }

    private static String withoutSuffixes(String name) {
        return PART_NUMBER
                .matcher(REPOSITORY_SUFFIX.matcher(name).replaceFirst(""))
                .replaceFirst("");
    }

    private static String sanitize(String pattern) {
        return Stream.of(pattern.split("\\*", -1))
                .map(DefaultName::sanitize)
                .collect(Collectors.joining("*"));
    }

    /** Returns a message if an entry matches none of the models with these ids. */
    static Optional<String> describeUnmatched(String entry, List<String> modelIds) {
        if (modelIds.stream().anyMatch(new ModelFilter(List.of(entry), List.of())::allows)) {
            return Optional.empty();
        }
        List<String> names = modelIds.stream().map(ModelNames::of).distinct().toList();
        return Optional.of(
                "'%s' matches no model of the pool%s"
                        .formatted(
                                entry,
                                nearest(ModelNames.of(entry), names)
                                        .map("; did you mean %s?"::formatted)
                                        .orElse(", which has " + String.join(", ", names) + ".")));
    }

    /** Compares the entry with the parts of about its length that begin at a word of a name. */
    private static Optional<String> nearest(String entry, List<String> names) {
        Map<String, String> nameByPart = new LinkedHashMap<>();
        for (String name : names) {
            String text = name.toLowerCase(Locale.ROOT);
            for (int start = 0; start < text.length(); start++) {
                if (start == 0 || !Character.isLetterOrDigit(text.charAt(start - 1))) {
                    for (int extra = -1; extra <= 1; extra++) {
                        int end =
                                Math.clamp(
                                        (long) start + entry.length() + extra,
                                        start,
                                        text.length());
                        nameByPart.putIfAbsent(text.substring(start, end), name);
                    }
                }
            }
        }
        return Spelling.nearest(entry, nameByPart.keySet().stream()).map(nameByPart::get);
    }
}
