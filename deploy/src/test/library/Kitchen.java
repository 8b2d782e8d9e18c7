import com.fasterxml.jackson.annotation.JsonProperty;
import coop.sahkar.client.*;
import coop.sahkar.client.http.OpenAiProvider;
import coop.sahkar.client.provider.*;
import java.nio.file.Path;
import java.util.List;

/**
 * Arguments: the URLs of a pool and of another provider, and the pool's ca.pem if it needs one. The
 * key is in SAHKAR_API_KEY.
 */
public class Kitchen {
    enum Food {
        EGG,
        PASTA
    }

    record Timer(@JsonProperty("dish") Food food) {}

    record Verdict(Food food, boolean boiled) {}

    public static void main(String[] args) throws Exception {
        var other =
                OpenAiProvider.at(args[1])
                        .dataUse(DataUse.NO_TRAINING)
                        .offers(Offer.of("big").alias("chat"))
                        .build();
        var builder = InferenceClient.builder().pool(args[0]).fallback(other);
        if (args.length > 2) {
            builder.authority(Path.of(args[2]));
        }
        try (var client = builder.build()) {
            System.out.println("dimensions: " + client.embed("embed", "egg").length);
            var notes = List.of("The train leaves at ten.", "Boil an egg for six minutes.");
            var ranked = client.rerank("rerank", "How long should an egg boil?", notes);
            System.out.println("best: " + ranked.get(0).text());

            var request = InferenceRequest.ask("chat", "I boil an egg.");
            var options = GenerationOptions.builder().temperature(0).maxTokens(8);
            try (var stream = client.stream(request.with(options.build()))) {
                stream.forEachRemaining(piece -> System.out.println("piece: " + piece.text()));
            }

            options.maxTokens(60);
            System.out.println(
                    "record: " + client.complete(request.with(options.build()), Verdict.class));

            options.toolChoice(ToolChoice.REQUIRED);
            var tools = List.of(Tool.of("timer", "Starts a kitchen timer.", Timer.class));
            var call =
                    client.complete(request.with(tools).with(options.build())).toolCalls().get(0);
            System.out.println(
                    "call: " + call.arguments(Timer.class) + " from " + call.arguments());

            System.out.println("Stop the pool, then press Enter.");
            System.in.read();
            System.out.println("fallback: " + client.complete(request).answer());
        }
    }
}
