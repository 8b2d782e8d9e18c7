package coop.sahkar.worker.llama;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;

/** The mean KL divergence from a reference, and how often the most likely token differs. */
record LogitDistance(double divergence, int changedTopTokens) {
    /** Tokenizes an English text that every checkout has. */
    static int[] sampleText(LlamaModel model) throws IOException {
        return model.vocabulary()
                .tokenize(
                        Files.readString(Path.of("../LICENSE")).replaceAll("\\s+", " "),
                        true,
                        false);
    }

    static LogitDistance of(List<float[]> reference, List<float[]> other) {
        double divergence = 0;
        int changed = 0;
        for (int position = 0; position < reference.size(); position++) {
            float[] expected = reference.get(position);
            float[] actual = other.get(position);
            double expectedNorm = logSumExp(expected);
            double actualNorm = logSumExp(actual);
            for (int token = 0; token < expected.length; token++) {
                double logprob = expected[token] - expectedNorm;
                divergence += Math.exp(logprob) * (logprob - (actual[token] - actualNorm));
            }
            changed += argmax(expected) == argmax(actual) ? 0 : 1;
        }
        return new LogitDistance(divergence / reference.size(), changed);
    }

    private static double logSumExp(float[] logits) {
        float max = logits[argmax(logits)];
        double sum = 0;
        for (float logit : logits) {
            sum += Math.exp(logit - max);
        }
        return max + Math.log(sum);
    }

    private static int argmax(float[] logits) {
        int best = 0;
        for (int token = 1; token < logits.length; token++) {
            best = logits[token] > logits[best] ? token : best;
        }
        return best;
    }
}
