package coop.sahkar.deploy.lab.faults;

import coop.sahkar.client.InferenceRequest;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** The prompts, of any length, that the model continues while faults are injected. */
public enum FaultPrompt {
    /** One sentence repeated, which a small model continues indefinitely. */
    REPEATED {
        @Override
        InferenceRequest request(String model, int sentences) {
            return InferenceRequest.prompt(
                    model, "Once upon a time Mina and Omar went to the river. ".repeat(sentences));
        }
    },

    /** A chat about a text of distinct sentences, so that the next token is not predetermined. */
    VARIED {
        @Override
        InferenceRequest request(String model, int sentences) {
            String text =
                    IntStream.range(0, sentences)
                            .mapToObj(FaultPrompt::sentence)
                            .collect(Collectors.joining(" "));
            return InferenceRequest.ask(model, text + "\n\nTell at length how this story goes on.");
        }
    };

    private static final List<String> PEOPLE =
            List.of("Mina", "Omar", "The baker", "Old Tariq", "Lena", "The ferryman", "Ravi");

    private static final List<String> VERBS =
            List.of("mended", "borrowed", "painted", "lost", "carried home", "asked for");

    private static final List<String> OBJECTS =
            List.of("a lantern", "the blue boat", "two ladders", "a map", "the school's bell");

    /** The list sizes are coprime, so 210 sentences are distinct. */
    private static String sentence(int number) {
        return "%s %s %s."
                .formatted(
                        PEOPLE.get(number % PEOPLE.size()),
                        VERBS.get(number % VERBS.size()),
                        OBJECTS.get(number % OBJECTS.size()));
    }

    /** Builds the request; the caller adds greedy sampling options. */
    abstract InferenceRequest request(String model, int sentences);
}
