package coop.sahkar.deploy.cli;

import coop.sahkar.deploy.terminal.HumanFormat;
import coop.sahkar.worker.agent.Machine;
import java.util.function.Consumer;
import org.jspecify.annotations.Nullable;

/**
 * What a donor wants to lend, as far as it is there: a pool that counts on more would give the
 * worker parts that it cannot hold.
 *
 * @param memoryBytes null for what the machine can spare
 * @param threads null for one for each core
 */
record ResourceOffer(@Nullable Long memoryBytes, @Nullable Integer threads) {

    /**
     * The same, with what is not there left out.
     *
     * @param processors that this process may use
     * @param cards whether there may be graphics cards, whose memory counts too
     * @param note hears what was changed, a line each
     */
    ResourceOffer on(Machine machine, int processors, boolean cards, Consumer<String> note) {
        Long memory = memoryBytes;
        if (memory != null && !cards && memory > machine.memoryBytes()) {
            long spare = machine.sensibleMemoryBytes();
            note.accept(
                    "--memory: this machine has %s, not %s; it lends the %s that it can spare."
                            .formatted(
                                    HumanFormat.bytes(machine.memoryBytes()),
                                    HumanFormat.bytes(memory),
                                    HumanFormat.bytes(spare)));
            memory = spare;
        }
        Integer wanted = threads;
        if (wanted != null && wanted > processors) {
            note.accept(
                    "--threads: this machine has %d processors, not %d; it computes with %d threads."
                            .formatted(processors, wanted, processors));
            wanted = processors;
        }
        return new ResourceOffer(memory, wanted);
    }
}
