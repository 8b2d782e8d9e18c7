package coop.sahkar.deploy.lab.distance;

import coop.sahkar.worker.draft.Candidate;
import coop.sahkar.worker.stage.Sampling;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * A completion of the target model, with the draft model's candidates at each of its positions.
 *
 * @param tokens the prompt and the completion, without an end-of-generation token
 * @param candidates for each token of the completion; empty until the draft model has run
 */
@SuppressWarnings("ArrayRecordComponent") // never compared
public record RecordedText(
        TextKind kind,
        double temperature,
        long seed,
        int promptLength,
        int[] tokens,
        List<List<Candidate>> candidates) {
    Sampling sampling() {
        return Sampling.builder().temperature((float) temperature).seed(seed).gumbel(true).build();
    }

    /**
     * The question of a text that {@link Recorder} has generated, which numbers its seeds from 1.
     */
    String question() {
        return kind.prompts().get((int) (seed - 1) / DistanceRow.TEMPERATURES.size());
    }

    int completionLength() {
        return tokens.length - promptLength;
    }

    /** Returns the target model's part as one line of a recording file. */
    String format() {
        return "%s %s %d %d %s"
                .formatted(
                        kind,
                        temperature,
                        seed,
                        promptLength,
                        IntStream.of(tokens)
                                .mapToObj(String::valueOf)
                                .collect(Collectors.joining(",")));
    }

    /**
     * Reads a line of {@link #format}.
     *
     * @throws IllegalArgumentException if it is not one
     */
    static RecordedText parse(String line) {
        String[] fields = line.strip().split(" ", -1);
        if (fields.length != 5) {
            throw new IllegalArgumentException("a line has " + fields.length + " fields");
        }
        return new RecordedText(
                TextKind.valueOf(fields[0]),
                Double.parseDouble(fields[1]),
                Long.parseLong(fields[2]),
                Integer.parseInt(fields[3]),
                Stream.of(fields[4].split(",", -1)).mapToInt(Integer::parseInt).toArray(),
                List.of());
    }
}
