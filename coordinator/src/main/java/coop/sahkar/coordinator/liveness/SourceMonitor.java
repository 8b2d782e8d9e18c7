package coop.sahkar.coordinator.liveness;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.coordinator.state.PoolView;
import coop.sahkar.proto.time.Time;
import java.io.IOException;
import java.net.ConnectException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.URI;
import java.util.Collections;
import java.util.Set;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Predicate;

/**
 * Periodically probes the published download sources of every model, so that placement does not
 * rely on a publisher that has exited. Soft state: a source that has not been probed yet is assumed
 * to be up.
 *
 * <p>Probes run on one thread. A probe opens and closes a TCP connection and sends no request.
 */
public final class SourceMonitor implements AutoCloseable {
    private static final int POLL_INTERVAL_MILLIS = 3000;
    private static final int CONNECT_TIMEOUT_MILLIS = 1000;

    /** Public web servers are probed only once in this many rounds. */
    private static final int WEB_POLL_ROUNDS = 20;

    /**
     * A source is down after this many failed probes in a row, or at once if it refuses the
     * connection.
     */
    private static final int MAX_FAILURES = 2;

    private final PoolView pool;
    private final Predicate<String> isOffered;
    private final int connectTimeoutMillis;
    private final PeriodicTask loop;
    private volatile Set<String> downSources = Set.of();
    private volatile Runnable onChange = () -> {};
    private final SortedMap<String, Integer> failures = new TreeMap<>();
    private final AtomicBoolean pollPending = new AtomicBoolean();
    private int round;
    private volatile SortedSet<String> modelsWithoutSource = Collections.emptySortedSet();

    /**
     * Creates the monitor.
     *
     * @param isOffered whether a publisher serves a model, by id, through the relay
     */
    public SourceMonitor(PoolView pool, Predicate<String> isOffered, Time time) {
        this.isOffered = isOffered;
        this.pool = pool;
        this.connectTimeoutMillis = Math.toIntExact(time.stretch(CONNECT_TIMEOUT_MILLIS));
        this.loop = new PeriodicTask("sahkar-sources", time);
    }

    /** Starts the periodic probes. */
    public void start() {
        loop.start(this::poll, 0, POLL_INTERVAL_MILLIS, TimeUnit.MILLISECONDS);
    }

    /**
     * Schedules an immediate poll. Called when a worker is lost, because the next plan depends on
     * it.
     */
    public void pollNow() {
        if (pollPending.compareAndSet(false, true)) {
            loop.execute(() -> {
                pollPending.set(false);
                poll();
            });
        }
    }

    /** Sets the listener that runs when a source goes down or comes back. */
    public void onChange(Runnable listener) {
        onChange = listener;
    }

    /** True if the source has failed its probes. */
    public boolean isDown(String source) {
        return downSources.contains(source);
    }

    /** Returns the ids of the models whose sources are all down and that no publisher offers. */
    public SortedSet<String> modelsWithoutSource() {
        SortedSet<String> models = new TreeSet<>(modelsWithoutSource);
        models.removeIf(isOffered);
        return models;
    }

    private void poll() {
        SortedSet<String> sources = new TreeSet<>();
        pool.state().models().values().forEach(model -> sources.addAll(model.sources()));
        failures.keySet().retainAll(sources);
        for (String source : sources) {
            boolean onWeb = ModelRecord.isWebSource(source);
            if (!onWeb || round % WEB_POLL_ROUNDS == 0 || !failures.containsKey(source)) {
                probe(source);
            }
        }
        round++;
        sources.removeIf(source -> failures.getOrDefault(source, 0) < MAX_FAILURES);
        if (!sources.equals(downSources)) {
            downSources = sources;
            onChange.run();
        }
        SortedSet<String> unavailable = new TreeSet<>();
        for (ModelRecord model : pool.state().models().values()) {
            if (model.sources().stream().allMatch(this::isDown)) {
                unavailable.add(model.id());
            }
        }
        modelsWithoutSource = Collections.unmodifiableSortedSet(unavailable);
    }

    private void probe(String source) {
        try (Socket socket = new Socket()) {
            socket.connect(address(source), connectTimeoutMillis);
            failures.put(source, 0);
        } catch (ConnectException e) {
            failures.put(source, MAX_FAILURES);
        } catch (IOException | IllegalArgumentException e) {
            failures.merge(source, 1, Integer::sum);
        }
    }

    /**
     * Resolves a source URL to a socket address.
     *
     * @throws IllegalArgumentException if the URL has no host
     */
    private static InetSocketAddress address(String source) {
        URI uri = URI.create(source);
        if (uri.getHost() == null) {
            throw new IllegalArgumentException("no host in " + source);
        }
        int defaultPort = source.startsWith("https:") ? 443 : 80;
        return new InetSocketAddress(
                uri.getHost(), uri.getPort() > 0 ? uri.getPort() : defaultPort);
    }

    @Override
    public void close() {
        loop.close();
    }
}
