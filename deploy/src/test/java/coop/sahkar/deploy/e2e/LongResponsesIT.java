package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.gguf.TensorType;
import coop.sahkar.model.synthetic.RandomModel;
import coop.sahkar.proto.HiddenCodec;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.testing.SystemStage;
import java.nio.file.Path;
import java.util.Collections;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import org.junit.jupiter.api.Test;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/** Requests without a token limit to a model that never stops, with the default policy. */
@SystemStage
class LongResponsesIT extends WithPool {
    private static final int STAGES = 2;
    private static final int CONTEXT = 2560;
    private static final int RESPONSES = 16;
    private static final ObjectMapper JSON = new ObjectMapper();

    @Override
    void populate(InProcessPool empty) throws Exception {
        empty.startWorkers(STAGES, List.of(HiddenCodec.F32));
        Path model = empty.scratch().resolve("narrow.gguf");
        new RandomModel(
                        RandomModel.PLAIN,
                        STAGES,
                        32,
                        1,
                        1,
                        32,
                        32,
                        512,
                        CONTEXT,
                        0,
                        0,
                        TensorType.F32,
                        false,
                        1)
                .write(model, ProgressListener.NONE);
        empty.publish(model, Layout.chains(1, STAGES));
    }

    /** Random tokens are often parts of a character, so a seam would show in the text. */
    @Test
    void aResponseThatOutgrowsItsTicketEqualsOneThatHadTheWholeContext() throws Exception {
        String sampled = "\"seed\":7,\"without_drafts\":true";
        JsonNode grown = complete("One", sampled);
        JsonNode whole = complete("One", sampled + ",\"max_tokens\":" + CONTEXT);
        assertThat(grown.at("/usage/total_tokens").intValue()).isEqualTo(CONTEXT);
        assertThat(grown.get("choices")).isEqualTo(whole.get("choices"));
        assertThat(grown.at("/usage/prompt_tokens_details/cached_tokens").intValue()).isZero();
    }

    @Test
    void sixteenResponsesShareAKvCacheThatHoldsThreeAndAllFinish() throws Exception {
        assertThat(pool().shards())
                .extracting(ShardReport::getKvCells)
                .allMatch(cells -> cells < 4 * CONTEXT);
        Callable<JsonNode> request = () -> complete("Many", "\"temperature\":0");
        try (ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor()) {
            for (Future<JsonNode> reply :
                    threads.invokeAll(Collections.nCopies(RESPONSES, request))) {
                assertThat(reply.get().at("/usage/total_tokens").intValue())
                        .as("%s", reply.get())
                        .isEqualTo(CONTEXT);
            }
        }
    }

    private JsonNode complete(String prompt, String moreFields) throws Exception {
        String body = "{\"prompt\":\"%s\",\"ignore_eos\":true,%s}".formatted(prompt, moreFields);
        return JSON.readTree(new Http(pool().address()).post("/v1/completions", body).body());
    }
}
