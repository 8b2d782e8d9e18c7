package coop.sahkar.deploy.cli.worker;

import coop.sahkar.proto.ByteSizes;
import coop.sahkar.worker.agent.config.Machine;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * The memory and threads that a donor offers. They are clamped to what the machine has, or the pool
 * would assign shards that do not fit.
 *
 * @param memoryBytes null for what the machine can spare
 * @param threads null for one per core
 */
record ResourceOffer(@Nullable Long memoryBytes, @Nullable Integer threads) {

    /**
     * Returns the offer, limited to this machine's resources.
     *
     * @param processors the number available to this process
     * @param mayHaveGpus whether there may be GPUs, whose memory counts too
     * @param note receives one line per adjustment
     */
    ResourceOffer clampTo(
            Machine machine, int processors, boolean mayHaveGpus, Consumer<String> note) {
        Long memory = memoryBytes;
        if (memory != null && !mayHaveGpus && memory > machine.memoryBytes()) {
            long spare = machine.defaultLentBytes();
            note.accept(
                    "--memory: this machine has %s, not %s; it lends the %s that it can spare."
                            .formatted(
                                    ByteSizes.format(machine.memoryBytes()),
                                    ByteSizes.format(memory),
                                    ByteSizes.format(spare)));
            memory = spare;
        }
        Integer threadCount = threads;
        if (threadCount != null && threadCount > processors) {
            note.accept(
                    "--threads: this machine has %d processors, not %d; it computes with %d threads."
                            .formatted(processors, threadCount, processors));
            threadCount = processors;
        }
        return new ResourceOffer(memory, threadCount);
    }
}
