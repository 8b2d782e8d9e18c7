package coop.sahkar.deploy.lab.speed;

import coop.sahkar.deploy.lab.common.PairedSpeeds;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.proto.ByteSizes;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/**
 * The results of the chain benchmark; speeds are in tokens per second. The baseline is the whole
 * model in one process.
 *
 * @param plan the parameters
 * @param machine the cores and CPU
 * @param library the llama.cpp release
 * @param promptTokens the length of the long prompt
 * @param decode the baseline and the chain of workers, at one token per round trip
 * @param drafted the same with draft tokens looked up in the text
 * @param predicted the same with the entire output supplied as a prediction
 * @param inMemory the baseline and an in-process pipeline with one thread per shard, which is the
 *     upper bound for any chain on these CPUs
 * @param prefill the prefill speed of the baseline and the chain
 * @param sessions one session with a short prompt on the chain, and all sessions concurrently
 * @param stages the timings of each span's busiest replica, in route order
 * @param workers the memory of each worker
 */
public record BenchReport(
        BenchPlan plan,
        Machine machine,
        String library,
        int promptTokens,
        PairedSpeeds decode,
        PairedSpeeds drafted,
        PairedSpeeds predicted,
        PairedSpeeds inMemory,
        PairedSpeeds prefill,
        PairedSpeeds sessions,
        List<StageTiming> stages,
        List<WorkerMemory> workers) {

    /**
     * One worker's timings of sessions that ran alone: medians of its last 256 tokens. The
     * component names are JSON keys.
     *
     * @param id the worker's id
     * @param firstBlock the first block of its span
     * @param decodeMicros the time in {@code llama_decode} per token
     * @param tokenMicros the time between the starts of two decodes, which is one round trip
     * @param outsideMicros the part of the round trip in which no stage computed; head only
     * @param innerMicros the time that a token spent in the worker outside computation
     */
    public record StageTiming(
            String id,
            int firstBlock,
            int decodeMicros,
            int tokenMicros,
            int outsideMicros,
            int innerMicros) {}

    /**
     * The machine that ran the benchmark.
     *
     * @param cores the processors available to the JVM
     * @param processor the CPU model, if known
     * @param loadBefore the load average before the first measurement
     */
    public record Machine(int cores, String processor, double loadBefore) {}

    /**
     * One worker's memory.
     *
     * @param id the worker's id
     * @param shardBytes the size of its shard
     * @param kvBytes the size of its KV cache
     * @param residentBytes its resident memory after all measurements; 0 if unknown
     */
    public record WorkerMemory(String id, long shardBytes, long kvBytes, long residentBytes) {}

    /**
     * The median time per stage and token outside {@code llama_decode}: engine, link, network and
     * the per-token work of head and tail. The head measures it for every token.
     */
    private double outsideMicros() {
        if (stages.isEmpty()) {
            return Double.NaN;
        }
        return stages.getFirst().outsideMicros() / (double) stages.size();
    }

    /** The latency that each stage adds to a token, including slower computation. */
    private double hopMicros() {
        return 1e6 / decode.otherMedian() * (1 - decode.ratio()) / plan.stages();
    }

    /** Formats the results for the terminal. */
    public String table() {
        Table table = new Table("", "one process", "chain", "ratio", "middle half", "pairs");
        table.row(decode.cells("decode, tok/s"));
        table.row(drafted.cells("the same with drafts, tok/s"));
        table.row(predicted.cells("the same, predicted, tok/s"));
        table.row(inMemory.cells("the same in memory, tok/s"));
        table.row(prefill.cells("prefill of %d tokens, tok/s".formatted(promptTokens)));
        Table concurrency =
                new Table(
                        "",
                        "1 session",
                        plan.sessions() + " sessions",
                        "ratio",
                        "middle half",
                        "pairs");
        concurrency.row(sessions.cells("chain, tok/s"));
        Table memory = new Table("worker", "shard", "KV cache", "resident", "overhead");
        for (WorkerMemory worker : workers) {
            long overhead = worker.residentBytes() - worker.shardBytes() - worker.kvBytes();
            memory.row(
                    worker.id(),
                    ByteSizes.format(worker.shardBytes()),
                    ByteSizes.format(worker.kvBytes()),
                    ByteSizes.format(worker.residentBytes()),
                    ByteSizes.format(overhead));
        }
        return """
        %s, %d workers x %d thread(s) on loopback, beside one process x %d thread(s); llama.cpp %s
        %d cores (%s), load before: %.2f; %d ms between workers; medians, measured in turns

        %s
        each stage adds %.0f us to a token: %.0f us outside llama_decode, the rest in it
        a token takes %s us round the chain; llama_decode takes %s us of it

        %s
        %s\
        """
                .formatted(
                        plan.shape(),
                        plan.stages(),
                        plan.threads(),
                        plan.threads(),
                        library,
                        machine.cores(),
                        machine.processor(),
                        machine.loadBefore(),
                        plan.delayMillis(),
                        table,
                        hopMicros(),
                        outsideMicros(),
                        stages.isEmpty() ? "?" : stages.getFirst().tokenMicros(),
                        String.join(
                                " + ", stages.stream().map(s -> "" + s.decodeMicros()).toList()),
                        concurrency,
                        memory);
    }

    /** The results for JSON output. */
    public Map<String, Object> values() {
        Map<String, Object> values = new LinkedHashMap<>();
        values.put("plan", plan);
        values.put("machine", machine);
        values.put("library", library);
        values.put("prompt_tokens", promptTokens);
        values.put("decode", decode.values());
        values.put("drafted", drafted.values());
        values.put("predicted", predicted.values());
        values.put("in_memory", inMemory.values());
        values.put("prefill", prefill.values());
        values.put("sessions", sessions.values());
        values.put("hop_micros", hopMicros());
        values.put("outside_decode_micros", outsideMicros());
        values.put("stages", stages);
        values.put("workers", workers);
        return values;
    }
}
