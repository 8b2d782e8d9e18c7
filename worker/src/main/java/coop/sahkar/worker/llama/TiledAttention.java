package coop.sahkar.worker.llama;

import static coop.sahkar.worker.llama.binding.GgmlTensor.MEMORY;
import static coop.sahkar.worker.stage.StageTimes.TILE_ROWS;
import static java.lang.foreign.ValueLayout.JAVA_INT_UNALIGNED;

import coop.sahkar.worker.llama.binding.CpuKernels;
import coop.sahkar.worker.llama.binding.GgmlTensor;
import coop.sahkar.worker.llama.binding.StageOptions;
import coop.sahkar.worker.llama.binding.StageOptions.KvType;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.util.List;
import java.util.concurrent.ForkJoinPool;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.ObjIntConsumer;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;

/**
 * Computes a wide batch's attention on the CPU, where llama.cpp would not use its tiled kernel
 * well. The callback turns such a node into one that the graph skips. Once its inputs are computed,
 * this class runs that kernel tile by tile, on threads of its own while ggml's threads sleep.
 *
 * <ul>
 *   <li>The kernel cannot read an 8-bit cache, and the other one takes several times as long. So
 *       the session's keys and values are converted to F16 first: a few KV heads at a time, because
 *       a whole layer's copy would undo the cache's saving.
 *   <li>ggml divides the rows among its threads without regard to tiles, and a partial tile is as
 *       slow as a whole one. That matters in a long context. Whole tiles give the same bits.
 * </ul>
 */
final class TiledAttention implements EvalCallback, AutoCloseable {
    // The sources of a flash attention node.
    private static final int QUERIES = 0;
    private static final int KEYS = 1;
    private static final int VALUES = 2;
    private static final int MASK = 3;
    private static final int SINKS = 4;
    private static final int KV_ROWS = 5;

    /** The parameter that is not zero with ALiBi, whose slopes depend on the number of heads. */
    private static final int MAX_BIAS = 1;

    /** Marks a node that was taken over, for when llama.cpp reuses its graph. */
    private static final long TAG = 0x51384154544EL;

    private static final int CELLS_PER_TASK = 256;

    /** So many tiles for each thread leave none idle for long. */
    private static final int TILES_PER_THREAD = 4;

    /** With fewer cells of an F16 cache, changing threads costs more than whole tiles save. */
    private static final int MIN_F16_CELLS = 2048;

    private final CpuKernels kernels;
    private final List<CpuKernels.Runner> runners;
    private final ForkJoinPool threads;
    private final int kvCells;
    private @Nullable Arena copyArena;
    private MemorySegment copy = MemorySegment.NULL;
    private long computedNodes;
    private volatile @Nullable Throwable failure;

    private TiledAttention(CpuKernels kernels, StageOptions options, Arena arena) {
        this.kernels = kernels;
        kvCells = options.kvCells();
        runners = Stream.generate(() -> kernels.newRunner(arena)).limit(options.threads()).toList();
        threads = new ForkJoinPool(options.threads());
    }

    /** Returns null if a stage with these options does not need it. */
    static @Nullable TiledAttention of(LlamaModel model, StageOptions options, Arena arena) {
        boolean gains =
                options.kvType() == KvType.Q8_0
                        || (options.kvType() == KvType.F16
                                && options.threads() > 1
                                && options.kvCells() >= MIN_F16_CELLS);
        boolean needed =
                gains && options.maxRows() >= TILE_ROWS && model.library().hasFlashAttention();
        CpuKernels kernels = needed ? CpuKernels.of(model.library()) : null;
        return kernels == null ? null : new TiledAttention(kernels, options, arena);
    }

    /** {@inheritDoc} After a failure, the graph stops and {@link #takeFailure} has the cause. */
    @Override
    public boolean onNode(long tensor, boolean isQuery, long userData) {
        try {
            GgmlTensor node = new GgmlTensor(tensor);
            if (isQuery) {
                return node.tag() == TAG || takeOver(node);
            }
            if (node.tag() == TAG) {
                compute(node);
                computedNodes++;
            }
        } catch (Throwable t) {
            failure = t;
        }
        return failure == null;
    }

    /** Returns why the last batch's attention is incomplete; null if it is not. */
    @Nullable Throwable takeFailure() {
        Throwable cause = failure;
        failure = null;
        return cause;
    }

    /** How many nodes it has computed. */
    long computedNodes() {
        return computedNodes;
    }

    private boolean takeOver(GgmlTensor node) {
        boolean supported =
                node.operation() == kernels.flashAttention()
                        && node.source(QUERIES).size(1) >= TILE_ROWS
                        && (hasCache(node, KvType.Q8_0)
                                || (hasCache(node, KvType.F16) && cells(node) >= MIN_F16_CELLS))
                        && node.source(KEYS).size(2) == node.source(VALUES).size(2)
                        && !node.source(MASK).isNull()
                        && node.floatParameter(MAX_BIAS) == 0
                        && IntStream.range(KV_ROWS + 1, GgmlTensor.MAX_SOURCES)
                                .allMatch(source -> node.source(source).isNull())
                        && kernels.isInHostMemory(node)
                        && kernels.isInHostMemory(node.source(KEYS));
        if (supported) {
            node.setOperation(CpuKernels.NO_OPERATION);
            node.setTag(TAG);
        }
        return supported;
    }

    private static boolean hasCache(GgmlTensor node, KvType type) {
        return node.source(KEYS).hasType(type) && node.source(VALUES).hasType(type);
    }

    /** The cells that a row may attend to: those in its list, or all. */
    private static int cells(GgmlTensor node) {
        GgmlTensor list = node.source(KV_ROWS);
        return (int) (list.isNull() ? node.source(KEYS).size(1) : list.size(0));
    }

    private void compute(GgmlTensor node) {
        for (int index = 0; index < node.source(QUERIES).size(3); index++) {
            Slice slice = new Slice(node, index);
            int heads = slice.quantized ? headsPerCopy(slice) : slice.kvHeads;
            for (int head = 0; head < slice.kvHeads; head += heads) {
                compute(slice, head, Math.min(heads, slice.kvHeads - head));
            }
        }
    }

    /** More heads keep more threads busy, but take no more room than one head of a full cache. */
    private int headsPerCopy(Slice slice) {
        int wanted = Math.ceilDiv(TILES_PER_THREAD * runners.size(), slice.group * slice.tiles);
        return Math.clamp(kvCells / slice.cells, 1, wanted);
    }

    private void compute(Slice slice, int firstKvHead, int kvHeads) {
        if (slice.quantized) {
            reserve((long) kvHeads * slice.cells * slice.cellBytes);
            int perHead = Math.ceilDiv(slice.cells, CELLS_PER_TASK);
            inParallel(
                    kvHeads * perHead,
                    (_, task) ->
                            slice.convert(
                                    firstKvHead, task / perHead, task % perHead * CELLS_PER_TASK));
        }
        inParallel(
                kvHeads * slice.group * slice.tiles,
                (runner, task) ->
                        slice.attend(runner, firstKvHead, task / slice.tiles, task % slice.tiles));
    }

    @SuppressWarnings("MustBeClosedChecker") // close() closes the arena
    private void reserve(long bytes) {
        if (copy.byteSize() < bytes) {
            freeCopy();
            copyArena = Arena.ofConfined();
            copy = copyArena.allocate(bytes, Long.BYTES);
        }
    }

    /** Returns only when all tasks have ended, since they write to llama.cpp's buffers. */
    private void inParallel(int tasks, ObjIntConsumer<CpuKernels.Runner> work) {
        AtomicInteger next = new AtomicInteger();
        Runnable all =
                () ->
                        runners.parallelStream()
                                .forEach(runner -> {
                                    try {
                                        for (int task = next.getAndIncrement();
                                                task < tasks;
                                                task = next.getAndIncrement()) {
                                            work.accept(runner, task);
                                        }
                                    } catch (RuntimeException e) {
                                        failure = e;
                                    }
                                });
        threads.submit(all).join();
    }

    /** The rows of a node that attend to one list of cells; usually all of them. */
    private final class Slice {
        private final GgmlTensor node;
        private final GgmlTensor queries;
        private final GgmlTensor keys;
        private final GgmlTensor values;
        private final int index;
        private final long stream;
        private final boolean quantized;
        private final int cells;
        private final int kvHeads;
        private final int group;
        private final int tiles;

        /** Where the values start in a cell of the copy; 0 with MLA, whose keys contain them. */
        private final long valuesOffset;

        private final long cellBytes;

        Slice(GgmlTensor node, int index) {
            this.node = node;
            this.index = index;
            queries = node.source(QUERIES);
            keys = node.source(KEYS);
            values = node.source(VALUES);
            stream = index / (queries.size(3) / keys.size(3));
            cells = cells(node);
            quantized = hasCache(node, KvType.Q8_0);
            kvHeads = (int) keys.size(2);
            group = (int) queries.size(2) / kvHeads;
            tiles = (int) queries.size(1) / TILE_ROWS;
            boolean shared = keys.row(1, 1, 1) == values.row(1, 1, 1);
            valuesOffset = shared ? 0 : keys.size(0) * Short.BYTES;
            cellBytes =
                    Math.max(
                            keys.size(0) * Short.BYTES,
                            valuesOffset + values.size(0) * Short.BYTES);
        }

        private long copyOf(int slot, int cell) {
            return copy.address() + ((long) slot * cells + cell) * cellBytes;
        }

        /** Copies some cells of the KV head {@code firstHead + slot}. */
        void convert(int firstHead, int slot, int firstCell) {
            GgmlTensor list = node.source(KV_ROWS);
            Dequantizer key = new Dequantizer((int) keys.size(0));
            Dequantizer value = new Dequantizer((int) values.size(0));
            int[] rows =
                    IntStream.range(firstCell, Math.min(cells, firstCell + CELLS_PER_TASK))
                            .toArray();
            if (!list.isNull()) {
                MemorySegment.copy(
                        MEMORY,
                        JAVA_INT_UNALIGNED,
                        list.row(index, 0, 0) + (long) firstCell * Integer.BYTES,
                        rows,
                        0,
                        rows.length);
            }
            long firstKey = keys.row(0, firstHead + slot, stream);
            long firstValue = values.row(0, firstHead + slot, stream);
            long keyStride = keys.stride(1);
            long valueStride = values.stride(1);
            for (int i = 0; i < rows.length; i++) {
                int row = Math.max(0, rows[i]); // the list is padded with -1, which the mask hides
                long target = copyOf(slot, firstCell + i);
                key.convert(firstKey + row * keyStride, target);
                if (valuesOffset > 0) {
                    value.convert(firstValue + row * valueStride, target + valuesOffset);
                }
            }
        }

        /** Computes a tile of one query head. The last tile takes the remaining rows too. */
        void attend(CpuKernels.Runner runner, int firstKvHead, int nthHead, int tile) {
            int head = firstKvHead * group + nthHead;
            long first = (long) tile * TILE_ROWS;
            long rows = tile == tiles - 1 ? queries.size(1) - first : TILE_ROWS;
            GgmlTensor result =
                    runner.node()
                            .view(
                                    node,
                                    node.row(head, first, index),
                                    node.size(0),
                                    node.size(1),
                                    rows);
            result.setOperation(kernels.flashAttention());
            runner.source(QUERIES)
                    .view(queries, queries.row(first, head, index), queries.size(0), rows);
            if (quantized) {
                readCopy(runner, copyOf(nthHead / group, 0));
            } else {
                readCache(runner, head / group);
            }
            GgmlTensor mask = node.source(MASK);
            runner.source(MASK)
                    .view(
                            mask,
                            mask.row(first, head % mask.size(2), index % mask.size(3)),
                            cells,
                            rows);
            GgmlTensor sinks = node.source(SINKS);
            if (!sinks.isNull()) {
                runner.source(SINKS).view(sinks, sinks.row(0, 0, 0) + (long) head * Float.BYTES);
            }
            if (!runner.run()) {
                throw new IllegalStateException("ggml has no memory for its attention kernel");
            }
        }

        private void readCopy(CpuKernels.Runner runner, long halves) {
            runner.node().setSource(KV_ROWS, new GgmlTensor(0));
            runner.source(KEYS).view(keys, halves, keys.size(0), cells).asHalves(cellBytes);
            runner.source(VALUES)
                    .view(values, halves + valuesOffset, values.size(0), cells)
                    .asHalves(cellBytes);
        }

        private void readCache(CpuKernels.Runner runner, int kvHead) {
            runner.source(KEYS).view(keys, keys.row(0, kvHead, stream), keys.size(0), keys.size(1));
            runner.source(VALUES)
                    .view(values, values.row(0, kvHead, stream), values.size(0), values.size(1));
            GgmlTensor list = node.source(KV_ROWS);
            if (!list.isNull()) {
                runner.source(KV_ROWS).view(list, list.row(index, 0, 0), cells);
            }
        }
    }

    private void freeCopy() {
        copy = MemorySegment.NULL;
        if (copyArena != null) {
            copyArena.close();
            copyArena = null;
        }
    }

    @Override
    public void close() {
        threads.shutdown();
        freeCopy();
    }
}
