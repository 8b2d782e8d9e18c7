package coop.sahkar.deploy.bench;

import coop.sahkar.client.InferenceRequest;
import java.util.List;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** What a model goes on with while its workers are struck; as long as wanted. */
public enum FaultPrompt {
    /** The same sentence again and again, which a small model does not stop saying. */
    REPEATED {
        @Override
        InferenceRequest request(String model, int sentences) {
            return InferenceRequest.prompt(
                    model, "Once upon a time Mina and Omar went to the river. ".repeat(sentences));
        }
    },

    /** A chat about a text in which no sentence is like another, so that tokens are open. */
    TOLD {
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

    private static final List<String> DEEDS =
            List.of("mended", "borrowed", "painted", "lost", "carried home", "asked for");

    private static final List<String> THINGS =
            List.of("a lantern", "the blue boat", "two ladders", "a map", "the school's bell");

    /** Their numbers have no common factor, so that 210 sentences differ. */
    private static String sentence(int number) {
        return "%s %s %s."
                .formatted(
                        PEOPLE.get(number % PEOPLE.size()),
                        DEEDS.get(number % DEEDS.size()),
                        THINGS.get(number % THINGS.size()));
    }

    /** A greedy request is made of it. */
    abstract InferenceRequest request(String model, int sentences);
}
