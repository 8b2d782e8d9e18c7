package coop.sahkar.model.store.fetch;

import coop.sahkar.model.store.piece.Cancellation;
import coop.sahkar.model.store.piece.PieceTarget;
import coop.sahkar.model.store.piece.StoreException;
import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import java.util.concurrent.CancellationException;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;

/** Fetches pieces with bounded parallelism. The first failure aborts the remaining fetches. */
public final class ParallelFetch {
    private final PieceFetcher fetcher;
    private final Cancellation callerCancellation;
    private final Cancellation abort = new Cancellation();

    public ParallelFetch(PieceFetcher fetcher, Cancellation cancellation) {
        this.fetcher = fetcher;
        this.callerCancellation = cancellation;
    }

    /**
     * Fetches all targets.
     *
     * @throws CancellationException if the caller cancels
     */
    public void run(List<PieceTarget> targets)
            throws StoreException, IOException, InterruptedException {
        Queue<PieceTarget> pending = new ConcurrentLinkedQueue<>(targets);
        List<Future<?>> tasks = new ArrayList<>();
        try (ExecutorService executor = Executors.newVirtualThreadPerTaskExecutor()) {
            for (int i = 0; i < Math.min(fetcher.parallelism(), targets.size()); i++) {
                tasks.add(executor.submit(() -> drain(pending)));
            }
        }
        callerCancellation.throwIfCancelled();
        for (Future<?> task : tasks) {
            rethrow(task);
        }
    }

    private Void drain(Queue<PieceTarget> pending) throws Exception {
        try {
            for (PieceTarget target = pending.poll(); target != null; target = pending.poll()) {
                fetcher.fetch(target, callerCancellation.or(abort));
            }
            return null;
        } catch (Exception e) {
            abort.cancel();
            throw e;
        }
    }

    private static void rethrow(Future<?> task)
            throws StoreException, IOException, InterruptedException {
        try {
            task.get();
        } catch (ExecutionException e) {
            switch (e.getCause()) {
                case StoreException failure -> throw failure;
                case IOException failure -> throw failure;
                case CancellationException _ -> {}
                case null, default -> throw new IllegalStateException("fetching failed", e);
            }
        }
    }
}
