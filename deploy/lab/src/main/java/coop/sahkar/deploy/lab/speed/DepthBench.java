package coop.sahkar.deploy.lab.speed;

import coop.sahkar.deploy.lab.common.Medians;
import coop.sahkar.worker.llama.binding.LlamaLibrary;
import coop.sahkar.worker.llama.binding.StageOptions;
import coop.sahkar.worker.llama.binding.StageOptions.KvType;
import coop.sahkar.worker.stage.StageException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.TreeMap;

/** Times a CPU's batches deep in a context, for one kind of KV cache. */
public record DepthBench(LlamaLibrary library, Path model, int threads, int depth, int rounds) {
    /** The rows of the batches: a token, a tree of drafts, and chunks of a prompt. */
    public static final List<Integer> WIDTHS = List.of(1, 16, 64, 128, 512);

    /** Fills a context to the depth, and returns the median tokens per second by batch width. */
    public Map<Integer, Double> run(KvType cache) throws StageException {
        int cells = depth + rounds * WIDTHS.stream().mapToInt(width -> width).sum();
        StageOptions options = new StageOptions(threads, cells, 1, WIDTHS.getLast(), cache);
        Random random = new Random(1);
        Map<Integer, Double> speeds = new TreeMap<>();
        try (BaselineModel baseline = new BaselineModel(library, model, options)) {
            var _ = baseline.append(0, depth, random);
            int held = depth;
            for (int width : WIDTHS) {
                List<Double> samples = new ArrayList<>();
                for (int round = 0; round < rounds; round++) {
                    samples.add(baseline.append(held, width, random));
                    held = baseline.tryTruncate(depth, held + width);
                }
                speeds.put(width, Medians.of(samples));
            }
        }
        return speeds;
    }
}
