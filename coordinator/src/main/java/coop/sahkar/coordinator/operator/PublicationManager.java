package coop.sahkar.coordinator.operator;

import coop.sahkar.coordinator.operator.OperatorTools.ProgressListener;
import coop.sahkar.coordinator.operator.OperatorTools.PublishedModel;
import coop.sahkar.coordinator.operator.Publication.Step;
import coop.sahkar.proto.time.Time;
import java.io.IOException;
import java.util.ArrayDeque;
import java.util.Deque;
import java.util.Iterator;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * The models that operators have this coordinator publish. Soft: what is under way ends with the
 * coordinator, and is begun anew by whoever wants it. Safe for use by many threads.
 */
public final class PublicationManager implements AutoCloseable {
    /** Most that are not over. */
    static final int MOST = 8;

    /** So many are remembered. */
    static final int KEPT = 20;

    private static final int LOOK_MILLIS = 500;
    private static final Logger LOG = LoggerFactory.getLogger(PublicationManager.class);

    private final OperatorTools tools;
    private final Function<String, Optional<Boolean>> ready;
    private final Time time;

    /** One after the other: a model's vocabulary takes much of a coordinator's memory. */
    private final Semaphore reading = new Semaphore(1, true);

    /** The newest first. */
    private final Deque<Job> runs = new ArrayDeque<>();

    private int begun;

    /**
     * @param ready whether the model of an id is served whole; empty if there is none
     */
    public PublicationManager(
            OperatorTools tools, Function<String, Optional<Boolean>> ready, Time time) {
        this.tools = tools;
        this.ready = ready;
        this.time = time;
    }

    /** All that are remembered, the newest first. */
    public synchronized List<Publication> all() {
        return runs.stream().map(Job::now).toList();
    }

    /**
     * Begins to publish a model, and does not wait for it.
     *
     * @throws IllegalArgumentException in a sentence, if too many are under way
     */
    public synchronized Publication begin(String model) {
        if (runs.stream().filter(run -> !run.now().over()).count() >= MOST) {
            throw new IllegalArgumentException(
                    "%d models are being published already; wait for one of them.".formatted(MOST));
        }
        begun++;
        Job run = new Job(Integer.toString(begun), model);
        runs.addFirst(run);
        Iterator<Job> oldest = runs.descendingIterator();
        while (runs.size() > KEPT && oldest.hasNext()) {
            if (oldest.next().now().over()) {
                oldest.remove();
            }
        }
        run.thread.start();
        return run.now();
    }

    /**
     * Stops one before the pool knows its model.
     *
     * @throws IllegalArgumentException in a sentence, if there is none, or it is too late
     */
    public Publication stop(String id) {
        return run(id).stop();
    }

    private synchronized Job run(String id) {
        return runs.stream()
                .filter(run -> run.now().id().equals(id))
                .findFirst()
                .orElseThrow(() ->
                        new IllegalArgumentException(
                                "This coordinator knows no such publication; GET /v1/publications lists them."));
    }

    @Override
    public synchronized void close() {
        runs.forEach(run -> run.thread.interrupt());
    }

    /** One of them, which its thread takes from step to step. */
    private final class Job implements ProgressListener {
        private final Thread thread;
        private Publication now;

        Job(String id, String model) {
            now = new Publication(id, model, Step.WAITING, 0, 0, List.of(), "", "");
            thread = Thread.ofVirtual().name("publish-" + id).unstarted(this::publish);
        }

        synchronized Publication now() {
            return now;
        }

        synchronized Publication stop() {
            if (!now.begins()) {
                throw new IllegalArgumentException(
                        "It is too late to stop this; a model that the pool knows can be withdrawn.");
            }
            now = now.at(Step.STOPPED);
            thread.interrupt();
            return now;
        }

        private void publish() {
            try (PublishedModel published = bring()) {
                known(published.modelId());
                awaitWorkers(published.modelId());
            } catch (InterruptedException e) {
                end("The coordinator ended meanwhile.");
            } catch (IOException e) {
                end(String.valueOf(e.getMessage()));
            } catch (RuntimeException bug) {
                LOG.error("a model could not be published", bug);
                end("This is a fault of the coordinator; its log says more.");
            }
        }

        private PublishedModel bring() throws IOException, InterruptedException {
            reading.acquire();
            try {
                step(Step.READING);
                return tools.publish(now().model(), this);
            } finally {
                reading.release();
            }
        }

        /** From now on it cannot be stopped; whoever did so a moment ago was too late already. */
        private synchronized void known(String modelId) {
            if (now.over()) {
                var _ = Thread.interrupted();
            }
            now = now.published(modelId);
        }

        /** The bytes are needed until then. */
        private void awaitWorkers(String modelId) throws InterruptedException {
            Optional<Boolean> whole = ready.apply(modelId);
            while (whole.isPresent() && !whole.get()) {
                time.sleep(LOOK_MILLIS, TimeUnit.MILLISECONDS);
                whole = ready.apply(modelId);
            }
            if (whole.isPresent()) {
                step(Step.SERVED);
            } else {
                end("It was withdrawn from the pool.");
            }
        }

        private synchronized void step(Step next) {
            if (!now.over()) {
                now = now.at(next);
            }
        }

        private synchronized void end(String why) {
            if (!now.over()) {
                now = now.failed(why);
            }
        }

        @Override
        public synchronized void note(String sentence) {
            now = now.noted(sentence);
        }

        @Override
        public synchronized void read(long doneBytes, long totalBytes) {
            now = now.read(doneBytes, totalBytes);
        }
    }
}
