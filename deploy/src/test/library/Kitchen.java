import coop.sahkar.client.*;
import coop.sahkar.client.http.OpenAiProvider;
import coop.sahkar.client.provider.*;
import java.util.List;

/** Arguments: the URLs of a pool and of another provider. The key is in SAHKAR_API_KEY. */
public class Kitchen {
    enum Food { EGG, PASTA }
    record Timer(Food food) {}
    record Verdict(Food food, boolean boiled) {}

    public static void main(String[] urls) throws Exception {
        var other = OpenAiProvider.at(urls[1]).dataUse(DataUse.NO_TRAINING)
                .offers(Offer.of("big").alias("chat")).build();
        try (var client = InferenceClient.builder().pool(urls[0]).fallback(other).build()) {
            System.out.println("dimensions: " + client.embed("embed", "egg").length);
            var notes = List.of("The train leaves at ten.", "Boil an egg for six minutes.");
            var ranked = client.rerank("rerank", "How long should an egg boil?", notes);
            System.out.println("best: " + ranked.get(0).text());

            var request = InferenceRequest.ask("chat", "I boil an egg.");
            var options = GenerationOptions.builder().temperature(0).maxTokens(60);
            var tools = List.of(Tool.of("timer", "Starts a kitchen timer.", Timer.class));
            System.out.println("record: " + client.complete(request.with(options.build()), Verdict.class));
            options.toolChoice(ToolChoice.REQUIRED);
            var called = client.complete(request.with(tools).with(options.build()));
            System.out.println("call: " + called.toolCalls().get(0).arguments(Timer.class));

            System.out.println("Stop the pool, then press Enter.");
            System.in.read();
            System.out.println("fallback: " + client.complete(request).answer());
        }
    }
}
