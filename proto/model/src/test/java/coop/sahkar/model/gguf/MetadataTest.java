package coop.sahkar.model.gguf;

import static org.assertj.core.api.Assertions.assertThat;

import com.sun.management.ThreadMXBean;
import java.lang.management.ManagementFactory;
import java.util.List;
import org.junit.jupiter.api.Test;

class MetadataTest {
    /** Larger than the tokenizer metadata of any current model. */
    private static final int VOCABULARY_BYTES = 32 << 20;

    private static final long MAX_ALLOCATED_BYTES = 1 << 20;

    /** Each heap copy of a current model's vocabulary would fill most of a worker's heap. */
    @Test
    void aVocabularyIsNotCopiedOntoTheHeap() {
        Metadata model = new MetadataBuilder().text("tokens", "x".repeat(VOCABULARY_BYTES)).build();
        ThreadMXBean threads = (ThreadMXBean) ManagementFactory.getThreadMXBean();
        long before = threads.getCurrentThreadAllocatedBytes();

        Metadata shard = new MetadataBuilder().copy(model, _ -> true).u32("blocks", 12).build();
        GgufLayout file = GgufLayout.of(shard, List.of());

        long allocated = threads.getCurrentThreadAllocatedBytes() - before;
        assertThat(allocated).isLessThan(MAX_ALLOCATED_BYTES);
        assertThat(file.fileBytes()).isGreaterThan(VOCABULARY_BYTES);
        assertThat(shard.text("tokens")).isEqualTo(model.text("tokens"));
    }
}
