package coop.sahkar.coordinator.cluster;

import coop.sahkar.base.PeriodicTask;
import coop.sahkar.coordinator.log.SegmentStore;
import coop.sahkar.coordinator.raft.RatisLog;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command.SealRecord;
import coop.sahkar.coordinator.state.rules.RecordRules;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.governance.record.Segment;
import coop.sahkar.governance.record.SegmentFile;
import coop.sahkar.proto.time.Time;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Maintains the record's sealed segments. The leader seals each full segment; every coordinator
 * fetches those that it lacks, and verifies its files in turn. Confined to one thread.
 */
public final class SegmentLoop implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(SegmentLoop.class);
    private static final int TICK_MILLIS = 1_000;
    private static final int TICKS_PER_SCRUB = 60;

    /** Bounds the time that a tick spends on coordinators that do not respond. */
    private static final int MAX_FAILED_FETCHES_PER_TICK = 4;

    private final RatisLog log;
    private final SegmentStore store;
    private final PeriodicTask loop;
    private long ticks;
    private int failedFetches;
    private boolean warnedOfDisk;
    private boolean fetching;
    private boolean warnedOfLoss;

    /** Creates the loop without starting it. */
    public SegmentLoop(RatisLog log, Time time) {
        this.log = log;
        this.store = log.segments();
        this.loop = new PeriodicTask("sahkar-segments", time);
    }

    public void start() {
        loop.start(this::tick, TICK_MILLIS);
    }

    private void tick() {
        scrub();
        fetchMissing();
        seal();
    }

    /** Writes each file first, so that a failure here only leaves its entries in the state. */
    private void seal() {
        while (log.isLeader() && !loop.isClosed()) {
            PoolState state = log.state();
            SealRecord seal = RecordRules.dueSeal(state).orElse(null);
            if (seal == null
                    || !write(SegmentFile.of(state.governance().record(), seal.end()))
                    || log.propose(seal).isPresent()) {
                return;
            }
        }
    }

    private boolean write(SegmentFile file) {
        try {
            store.write(file);
            warnedOfDisk = false;
        } catch (IOException e) {
            if (!warnedOfDisk) {
                LOG.warn(
                        "cannot write {} ({}), so its entries stay in memory: free some disk space",
                        store.path(file.segment()),
                        e.toString());
            }
            warnedOfDisk = true;
        }
        return !warnedOfDisk;
    }

    private void scrub() {
        List<Segment> segments = record().segments();
        if (++ticks % TICKS_PER_SCRUB == 0 && !segments.isEmpty()) {
            store.scrub(segments.get(Math.floorMod(ticks / TICKS_PER_SCRUB, segments.size())));
        }
    }

    private void fetchMissing() {
        List<Segment> missing = new ArrayList<>(store.missing(record()));
        if (missing.isEmpty()) {
            if (fetching) {
                LOG.info("this coordinator has the whole public record");
            }
            fetching = false;
            warnedOfLoss = false;
            return;
        }
        if (!fetching) {
            LOG.info("fetching {} segments of the public record", missing.size());
            fetching = true;
        }
        // Rotating keeps segments that are lost everywhere from blocking the others.
        Collections.rotate(missing, -failedFetches);
        int failures = 0;
        for (Segment segment : missing) {
            if (loop.isClosed() || failures == MAX_FAILED_FETCHES_PER_TICK) {
                break;
            }
            if (!store.repair(segment)) {
                failures++;
                warnOfLoss(segment);
            }
        }
        failedFetches = (failedFetches + failures) % missing.size();
    }

    private void warnOfLoss(Segment segment) {
        if (!warnedOfLoss) {
            LOG.warn(
                    "{} is missing and could not be fetched: check the free disk space, start a coordinator that has it, or copy it from a restored backup",
                    store.path(segment));
        }
        warnedOfLoss = true;
    }

    private MerkleLog record() {
        return log.state().governance().record();
    }

    @Override
    public void close() {
        loop.close();
    }
}
