package coop.sahkar.worker.llama.kv;

import static coop.sahkar.worker.llama.kv.SmallPageDisk.PAGE_BYTES;
import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.primitives.Bytes;
import coop.sahkar.worker.stage.ImageSpans;
import java.lang.foreign.MemorySegment;
import java.util.Arrays;
import java.util.Objects;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class PagedStateTest {
    private static final int TENSORS = 5;

    private final SmallPageDisk disk = new SmallPageDisk();
    private final PartFile file = new PartFile();

    /** Writes the next version of a state, checks it, and returns the bytes written. */
    private long write(byte[] state) {
        long before = disk.writtenBytes;
        file.retain(ImageSpans.NONE, 1, 0);
        assertThat(file.open(disk, state.length)).isTrue();
        PartFile.Stored stored =
                Objects.requireNonNull(file.append(PartRange.WHOLE, MemorySegment.ofArray(state)));
        byte[] read = new byte[state.length];
        assertThat(file.read(stored, MemorySegment.ofArray(read))).isTrue();
        assertThat(Arrays.mismatch(read, state)).isEqualTo(-1);
        assertThat(disk.usedBytes).isEqualTo(state.length);
        return disk.writtenBytes - before;
    }

    @ParameterizedTest
    @ValueSource(longs = {1, 2, 3})
    void tensorsThatGrowOrShrinkCostTheirNewBytesAndAFewPagesEach(long seed) {
        Random random = new Random(seed);
        byte[][] tensors = new byte[TENSORS][0];
        for (int turn = 0; turn < 60; turn++) {
            int added = 2 * random.nextInt(PAGE_BYTES);
            int removed = random.nextInt(4) == 0 ? 2 * random.nextInt(PAGE_BYTES) : 0;
            for (int i = 0; i < TENSORS; i++) {
                byte[] rows = new byte[added];
                random.nextBytes(rows);
                tensors[i] =
                        Bytes.concat(
                                Arrays.copyOf(tensors[i], Math.max(0, tensors[i].length - removed)),
                                rows);
            }
            assertThat(write(Bytes.concat(tensors)))
                    .isLessThan(TENSORS * (added + 3L * PAGE_BYTES));
        }
    }

    @Test
    void aChangeThatTheKeyMissesIsWritten() {
        byte[] state = new byte[8 * PAGE_BYTES];
        new Random(1).nextBytes(state);
        var _ = write(state);

        state[3 * PAGE_BYTES + 100]++;

        assertThat(write(state)).isEqualTo(PAGE_BYTES);
    }

    @Test
    void identicalPagesAreKeptApart() {
        for (int pages : new int[] {4, 9, 2, 0, 3}) {
            var _ = write(new byte[pages * PAGE_BYTES + 2]);
        }
    }

    @Test
    void aStateThatChangesMoreThanMayBeWrittenLosesItsFile() {
        byte[] state = new byte[8 * PAGE_BYTES];
        var _ = write(state);
        disk.maxExtension = PAGE_BYTES;
        new Random(1).nextBytes(state);
        file.retain(ImageSpans.NONE, 1, 0);

        assertThat(file.open(disk, state.length)).isTrue();
        assertThat(file.append(PartRange.WHOLE, MemorySegment.ofArray(state))).isNull();
        assertThat(disk.writtenBytes).isEqualTo(state.length);
        assertThat(disk.usedBytes).isZero();
        assertThat(file.isLost()).isTrue();
    }
}
