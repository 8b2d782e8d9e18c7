package coop.sahkar.deploy.docs;

import static coop.sahkar.proto.SamplingRanges.format;

import coop.sahkar.proto.SamplerType.Parameter;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Generates the table of the samplers' parameters in the API reference. */
final class SamplerTable {
    private static final String HEADER =
            "| sampler | parameter | default | range | other names |\n|---|---|---|---|---|\n";

    private SamplerTable() {}

    /** Returns the page with the current rows below the table's header. */
    static String regenerate(String page) {
        int start = page.indexOf(HEADER) + HEADER.length();
        return page.substring(0, start)
                + Stream.of(Parameter.values())
                        .map(SamplerTable::row)
                        .collect(Collectors.joining("\n"))
                + page.substring(page.indexOf("\n\n", start));
    }

    private static String row(Parameter parameter) {
        return "| %s | `%s` | %s | %s to %s%s | %s |"
                .formatted(
                        parameter
                                .sampler()
                                .map(type -> "`" + type.wireName() + "`")
                                .orElse("several"),
                        parameter.wireName(),
                        format(parameter.defaultValue()),
                        format(parameter.min()),
                        format(parameter.max()),
                        parameter.isInteger() ? ", whole" : "",
                        parameter.names().stream()
                                .filter(name -> !name.equals(parameter.wireName()))
                                .map(name -> "`" + name + "`")
                                .collect(Collectors.joining(", ")));
    }
}
