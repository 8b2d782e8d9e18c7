package coop.sahkar.coordinator.gateway.request;

import static coop.sahkar.proto.SamplerType.DRY;
import static coop.sahkar.proto.SamplerType.MIN_P;
import static coop.sahkar.proto.SamplerType.PENALTIES;
import static coop.sahkar.proto.SamplerType.TEMPERATURE;
import static coop.sahkar.proto.SamplerType.TOP_A;
import static coop.sahkar.proto.SamplerType.TOP_K;
import static coop.sahkar.proto.SamplerType.TOP_N_SIGMA;
import static coop.sahkar.proto.SamplerType.TOP_P;
import static coop.sahkar.proto.SamplerType.TYP_P;
import static coop.sahkar.proto.SamplerType.XTC;

import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.proto.SamplerType;
import coop.sahkar.proto.v1.ExtendedSamplingMessage;
import coop.sahkar.proto.v1.SamplingMessage;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.stream.Collectors;
import tools.jackson.databind.JsonNode;

/**
 * Reads llama-server's {@code samplers} and KoboldCpp's {@code sampler_order}. A sampler that the
 * list omits is turned off. Workers receive an order only if the active samplers are not in the
 * default one.
 */
final class SamplerOrder {
    private static final String SAMPLERS = "samplers";
    private static final String KOBOLD_ORDER = "sampler_order";

    static final List<String> NAMES = List.of(SAMPLERS, KOBOLD_ORDER);

    /** Entries of either list. */
    private static final int MAX_ENTRIES = 32;

    /** Characters of an unknown name that an error message repeats. */
    private static final int MAX_QUOTED_CHARS = 40;

    /** The letters of the samplers that llama.cpp has and Sahkar lacks. */
    private static final Map<String, String> ALIASES =
            Map.of("i", "infill", "a", "adaptive_p", "f", "tfs_z");

    /**
     * Always off here: {@link UnsupportedParameters} refuses the parameters that would turn them
     * on.
     */
    private static final Set<String> INACTIVE = Set.of("adaptive_p", "tfs_z", "tfs");

    /** The samplers behind KoboldCpp's numbers; 3 is tail-free sampling. */
    private static final List<List<SamplerType>> KOBOLD_SAMPLERS =
            List.of(
                    List.of(TOP_K),
                    List.of(TOP_A),
                    List.of(TOP_P, MIN_P),
                    List.of(),
                    List.of(TYP_P),
                    List.of(TEMPERATURE, TOP_N_SIGMA),
                    List.of(PENALTIES));

    private SamplerOrder() {}

    /**
     * Applies the request's order, if it has one.
     *
     * @param adjusted receives the names of parameters that are set but have no effect
     */
    static void apply(JsonFields fields, SamplingMessage.Builder sampling, List<String> adjusted) {
        String field = fields.firstPresent(NAMES);
        List<SamplerType> order = read(fields, adjusted);
        if (order.isEmpty()) {
            return;
        }
        for (SamplerType type : SamplerType.values()) {
            if (!order.contains(type)) {
                turnOff(type, fields, sampling, adjusted);
            }
        }
        List<SamplerType> active = order.stream().filter(type -> type.isOn(sampling)).toList();
        if (Set.copyOf(active).size() < active.size()) {
            throw new InvalidRequestException(field, field + " may name each sampler only once.");
        }
        setOrder(active, sampling);
    }

    /** Returns the request's order; empty if it has none. */
    static List<SamplerType> read(JsonFields fields, List<String> adjusted) {
        String field = fields.firstPresent(NAMES);
        List<String> entries = entries(fields, field);
        if (entries.isEmpty()) {
            return List.of();
        }
        return field.equals(SAMPLERS) ? named(entries, adjusted) : numbered(entries);
    }

    /**
     * Applies an order after defaults were added. It turns off the defaults that it omits, but a
     * sampler that the request turned on gets its usual place.
     *
     * @param requested the parameters without the defaults
     */
    static void applyToDefaults(
            List<SamplerType> listed, SamplingMessage requested, SamplingMessage.Builder sampling) {
        List<SamplerType> order = new ArrayList<>(listed);
        for (SamplerType type : SamplerType.values()) {
            if (!order.contains(type) && type.isOn(requested)) {
                order.add(usualPlace(type, order), type);
            } else if (!order.contains(type)) {
                turnOff(type, sampling);
            }
        }
        setOrder(order.stream().distinct().filter(type -> type.isOn(sampling)).toList(), sampling);
    }

    private static void setOrder(List<SamplerType> active, SamplingMessage.Builder sampling) {
        ExtendedSamplingMessage.Builder extended = sampling.getExtendedBuilder().clearSamplers();
        if (!active.equals(active.stream().sorted().toList())) {
            active.forEach(type -> extended.addSamplers(type.wireName()));
        }
    }

    /** An array, names separated by semicolons or commas, or one letter per sampler. */
    private static List<String> entries(JsonFields fields, String field) {
        JsonNode given = fields.get(field);
        if (given == null) {
            return List.of();
        }
        List<String> entries;
        if (given.isArray()) {
            entries =
                    given.valueStream()
                            .limit(MAX_ENTRIES + 1)
                            .map(element -> element.asString("?"))
                            .toList();
        } else if (given.isString()) {
            String text = given.stringValue().strip();
            boolean names = !text.matches("[a-z]*+") || SamplerType.named(text).isPresent();
            entries =
                    Arrays.stream(text.split(names ? "[;,]" : "", MAX_ENTRIES + 1))
                            .map(String::strip)
                            .filter(entry -> !entry.isEmpty())
                            .toList();
        } else {
            throw new InvalidRequestException(field, field + " must be an array.");
        }
        if (entries.size() > MAX_ENTRIES) {
            throw new InvalidRequestException(
                    field, "%s may have at most %d entries.".formatted(field, MAX_ENTRIES));
        }
        return entries;
    }

    private static List<SamplerType> named(List<String> entries, List<String> adjusted) {
        List<SamplerType> order = new ArrayList<>();
        for (String entry : entries) {
            String spelled = entry.replace('-', '_');
            String name = ALIASES.getOrDefault(spelled, spelled);
            if (name.equals("infill")) { // editor plugins always send it, and work without it
                adjusted.add(SAMPLERS);
            } else if (!INACTIVE.contains(name)) {
                order.add(
                        byLetter(name)
                                .or(() -> SamplerType.parse(name))
                                .orElseThrow(() -> unknown(entry)));
            }
        }
        SamplerType previous = null;
        for (SamplerType type : SamplerType.values()) {
            // llama.cpp's clients never list a sampler that it lacks.
            if (type.letter().isEmpty() && !order.contains(type)) {
                order.add(
                        order.contains(previous)
                                ? order.indexOf(previous) + 1
                                : usualPlace(type, order),
                        type);
            }
            previous = type;
        }
        return order;
    }

    private static Optional<SamplerType> byLetter(String letter) {
        return Arrays.stream(SamplerType.values())
                .filter(type -> !letter.isEmpty() && type.letter().equals(letter))
                .findFirst();
    }

    private static int usualPlace(SamplerType type, List<SamplerType> order) {
        return (int) order.stream().takeWhile(other -> other.compareTo(type) < 0).count();
    }

    private static InvalidRequestException unknown(String name) {
        String known =
                Arrays.stream(SamplerType.values())
                        .map(SamplerType::wireName)
                        .collect(Collectors.joining(", "));
        String quoted = name.length() <= MAX_QUOTED_CHARS ? name : "";
        return new InvalidRequestException(
                SAMPLERS,
                "samplers names the unsupported sampler \"%s\"; choose from %s."
                        .formatted(quoted, known));
    }

    /** KoboldCpp has no numbers for DRY and XTC, which come first and last. */
    private static List<SamplerType> numbered(List<String> entries) {
        List<SamplerType> order = new ArrayList<>(List.of(DRY));
        for (String entry : entries) {
            if (!entry.matches("[0-6]")) {
                throw new InvalidRequestException(
                        KOBOLD_ORDER, KOBOLD_ORDER + " must hold numbers from 0 to 6.");
            }
            order.addAll(KOBOLD_SAMPLERS.get(Integer.parseInt(entry)));
        }
        order.add(XTC);
        return order;
    }

    /** Turns a sampler off, and reports the parameters that had turned it on. */
    static void turnOff(
            SamplerType type,
            JsonFields fields,
            SamplingMessage.Builder sampling,
            List<String> adjusted) {
        if (type.isOn(sampling)) {
            type.switches().stream()
                    .flatMap(parameter -> parameter.names().stream())
                    .filter(fields::has)
                    .forEach(adjusted::add);
            turnOff(type, sampling);
        }
    }

    private static void turnOff(SamplerType type, SamplingMessage.Builder sampling) {
        type.switches().forEach(parameter -> parameter.set(sampling, parameter.defaultValue()));
    }
}
