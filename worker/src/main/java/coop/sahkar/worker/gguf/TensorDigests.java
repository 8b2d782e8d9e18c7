package coop.sahkar.worker.gguf;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicLong;

/** Digests the tensors of a file, several at once. */
final class TensorDigests {
    private static final int PART_BYTES = 1 << 20;

    private final GgufFile file;
    private final ProgressListener progress;
    private final AtomicLong done = new AtomicLong();
    private final long total;

    private TensorDigests(GgufFile file, ProgressListener progress) {
        this.file = file;
        this.progress = progress;
        this.total = file.tensors().stream().mapToLong(GgufTensor::bytes).sum();
    }

    /** Summaries in the order of the file. */
    static List<TensorSummary> of(GgufFile file, int threads, ProgressListener progress)
            throws IOException, InterruptedException {
        return new TensorDigests(file, progress).all(threads);
    }

    private List<TensorSummary> all(int threads) throws IOException, InterruptedException {
        ExecutorService executor = Executors.newFixedThreadPool(Math.max(1, threads));
        try {
            List<Future<TensorSummary>> pending = new ArrayList<>();
            for (GgufTensor tensor : file.tensors()) {
                pending.add(executor.submit(() -> one(tensor)));
            }
            List<TensorSummary> digests = new ArrayList<>();
            for (Future<TensorSummary> one : pending) {
                digests.add(one.get());
            }
            return digests;
        } catch (ExecutionException e) {
            throw new IOException("digesting " + file.path() + " failed: " + e.getMessage(), e);
        } finally {
            executor.shutdownNow();
            executor.close();
        }
    }

    private TensorSummary one(GgufTensor tensor) throws InterruptedException {
        TensorScan scan = new TensorScan(tensor);
        MemorySegment data = file.data(tensor);
        for (long offset = 0; offset < tensor.bytes(); offset += PART_BYTES) {
            if (Thread.interrupted()) {
                throw new InterruptedException("digesting was given up");
            }
            long part = Math.min(PART_BYTES, tensor.bytes() - offset);
            scan.update(data.asSlice(offset, part).asByteBuffer());
            progress.at(done.addAndGet(part), total);
        }
        return scan.finish();
    }
}
