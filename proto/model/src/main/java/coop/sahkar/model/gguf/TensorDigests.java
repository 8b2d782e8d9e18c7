package coop.sahkar.model.gguf;

import java.io.IOException;
import java.lang.foreign.MemorySegment;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.atomic.AtomicLong;

/** Hashes the tensors of a file in parallel. */
final class TensorDigests {
    private static final int CHUNK_BYTES = 1 << 20;

    private final GgufFile file;
    private final ProgressListener progress;
    private final AtomicLong doneBytes = new AtomicLong();
    private final long totalBytes;

    private TensorDigests(GgufFile file, ProgressListener progress) {
        this.file = file;
        this.progress = progress;
        this.totalBytes = file.tensors().stream().mapToLong(GgufTensor::bytes).sum();
    }

    /** Returns the tensors' summaries in file order. */
    static List<TensorSummary> of(GgufFile file, int threads, ProgressListener progress)
            throws IOException, InterruptedException {
        return new TensorDigests(file, progress).scanAll(threads);
    }

    private List<TensorSummary> scanAll(int threads) throws IOException, InterruptedException {
        ExecutorService executor = Executors.newFixedThreadPool(Math.max(1, threads));
        try {
            List<Future<TensorSummary>> pending = new ArrayList<>();
            for (GgufTensor tensor : file.tensors()) {
                pending.add(executor.submit(() -> scanTensor(tensor)));
            }
            List<TensorSummary> summaries = new ArrayList<>();
            for (Future<TensorSummary> future : pending) {
                summaries.add(future.get());
            }
            return summaries;
        } catch (ExecutionException e) {
            throw new IOException("hashing " + file.path() + " failed: " + e.getMessage(), e);
        } finally {
            executor.shutdownNow();
            executor.close();
        }
    }

    private TensorSummary scanTensor(GgufTensor tensor) throws InterruptedException {
        TensorScan scan = new TensorScan(tensor);
        MemorySegment data = file.data(tensor);
        for (long offset = 0; offset < tensor.bytes(); offset += CHUNK_BYTES) {
            if (Thread.interrupted()) {
                throw new InterruptedException("hashing was interrupted");
            }
            long length = Math.min(CHUNK_BYTES, tensor.bytes() - offset);
            scan.update(data.asSlice(offset, length).asByteBuffer());
            progress.onProgress(doneBytes.addAndGet(length), totalBytes);
        }
        return scan.finish();
    }
}
