package coop.sahkar.coordinator.raft;

import coop.sahkar.coordinator.state.rules.ManifestRules;
import coop.sahkar.proto.time.Time;
import java.io.File;
import java.util.List;
import java.util.concurrent.TimeUnit;
import org.apache.ratis.client.RaftClientConfigKeys;
import org.apache.ratis.conf.RaftProperties;
import org.apache.ratis.grpc.GrpcConfigKeys;
import org.apache.ratis.server.RaftServerConfigKeys;
import org.apache.ratis.util.SizeInBytes;
import org.apache.ratis.util.TimeDuration;

/**
 * The Ratis configuration. It overrides the defaults that do not fit: non-linearizable reads, no
 * snapshots, a message size too small for a manifest, election timeouts too short for a WAN, and
 * shutdown after a process pause.
 */
final class RaftSettings {
    private static final int ENVELOPE_BYTES = 1024 * 1024;
    private static final int MAX_COMMAND_BYTES = ManifestRules.MAX_MANIFEST_BYTES + ENVELOPE_BYTES;
    private static final int SEGMENT_BYTES = 32 * 1024 * 1024;
    private static final int QUEUE_BYTES = 64 * 1024 * 1024;

    /** Log entries between snapshots; about every second entry is a command. */
    static final int SNAPSHOT_EVERY_ENTRIES = 1024;

    private static final int SNAPSHOTS_KEPT = 2;

    /** The lower bound of the election timeout; the upper bound is twice this. */
    private static final int MIN_ELECTION_TIMEOUT_MILLIS = 400;

    private static final int REQUEST_TIMEOUT_MILLIS = 3_000;
    private static final int SLOWNESS_MINUTES = 10;

    /** Ratis closes after a longer pause, and Windows' monotonic clock runs during sleep. */
    private static final TimeDuration MAX_PAUSE = TimeDuration.valueOf(100 * 365, TimeUnit.DAYS);

    private RaftSettings() {}

    static RaftProperties of(RaftNode node, File directory, Time time) {
        RaftProperties p = new RaftProperties();
        RaftServerConfigKeys.setStorageDir(p, List.of(directory));
        RaftServerConfigKeys.setSleepDeviationThreshold(p, TimeDuration.valueOf(1, TimeUnit.DAYS));
        RaftServerConfigKeys.setCloseThreshold(p, MAX_PAUSE);
        GrpcConfigKeys.Server.setHost(p, node.self().host());
        GrpcConfigKeys.Server.setPort(p, node.self().port());
        GrpcConfigKeys.setMessageSizeMax(p, size(2 * MAX_COMMAND_BYTES));
        configureElections(p, node.alone(), time);
        configureLog(p);
        configureSnapshots(p);
        RaftServerConfigKeys.Read.setOption(p, RaftServerConfigKeys.Read.Option.LINEARIZABLE);
        RaftServerConfigKeys.Read.setLeaderLeaseEnabled(p, false);
        RaftServerConfigKeys.Read.setTimeout(
                p, RaftServerConfigKeys.Read.TIMEOUT_DEFAULT.multiply(time.timeoutFactor()));
        // The cache that detects repeated requests must outlast the client's retries.
        RaftServerConfigKeys.RetryCache.setExpiryTime(
                p,
                RaftServerConfigKeys.RetryCache.EXPIRY_TIME_DEFAULT.multiply(time.timeoutFactor()));
        RaftClientConfigKeys.Rpc.setRequestTimeout(p, millis(time.stretch(REQUEST_TIMEOUT_MILLIS)));
        return p;
    }

    /**
     * Sets an election timeout of 0.4 to 0.8 s, with heartbeats every 0.2 s. That is short enough
     * for a new leader within 2 s, even if the first candidate is rejected by peers that recently
     * heard from the leader and must retry, and long enough for links between cities and for GC
     * pauses. All members use the same values; a sole member only starts its first election sooner.
     *
     * <p>The timeout factor scales only the upper bound. Ratis sends heartbeats at half of the
     * lower bound, so scaling that would delay returning followers and make members with a smaller
     * factor suspect a healthy leader. The upper bound decides when a leader without replies steps
     * down, and a follower picks each timeout uniformly between the two.
     */
    private static void configureElections(RaftProperties p, boolean alone, Time time) {
        RaftServerConfigKeys.Rpc.setTimeoutMin(p, millis(MIN_ELECTION_TIMEOUT_MILLIS));
        RaftServerConfigKeys.Rpc.setTimeoutMax(
                p, millis(time.stretch(2 * MIN_ELECTION_TIMEOUT_MILLIS)));
        RaftServerConfigKeys.Rpc.setFirstElectionTimeoutMin(p, millis(alone ? 10 : 300));
        RaftServerConfigKeys.Rpc.setFirstElectionTimeoutMax(p, millis(alone ? 30 : 900));
        RaftServerConfigKeys.Rpc.setRequestTimeout(p, millis(time.stretch(REQUEST_TIMEOUT_MILLIS)));
        RaftServerConfigKeys.Rpc.setSlownessTimeout(
                p, TimeDuration.valueOf(time.stretch(SLOWNESS_MINUTES), TimeUnit.MINUTES));
        RaftServerConfigKeys.LeaderElection.setLeaderStepDownWaitTime(
                p, TimeDuration.valueOf(10, TimeUnit.SECONDS));
    }

    private static void configureLog(RaftProperties p) {
        RaftServerConfigKeys.Log.setSegmentSizeMax(p, size(SEGMENT_BYTES));
        RaftServerConfigKeys.Log.setPreallocatedSize(p, size(ENVELOPE_BYTES));
        RaftServerConfigKeys.Log.setWriteBufferSize(p, size(MAX_COMMAND_BYTES + ENVELOPE_BYTES));
        RaftServerConfigKeys.Log.setQueueByteLimit(p, size(QUEUE_BYTES));
        RaftServerConfigKeys.Log.Appender.setBufferByteLimit(p, size(MAX_COMMAND_BYTES));
        // With this on, a Ratis 3.3.0 follower drops a request that starts at the same index as one
        // in progress, even a longer one, and acknowledges entries that it never stored.
        RaftServerConfigKeys.Log.setAppendEntriesComposeEnabled(p, false);
        RaftServerConfigKeys.Log.setPurgeUptoSnapshotIndex(p, true);
        RaftServerConfigKeys.Write.setByteLimit(p, size(QUEUE_BYTES));
    }

    private static void configureSnapshots(RaftProperties p) {
        RaftServerConfigKeys.Snapshot.setAutoTriggerEnabled(p, true);
        RaftServerConfigKeys.Snapshot.setAutoTriggerThreshold(p, SNAPSHOT_EVERY_ENTRIES);
        RaftServerConfigKeys.Snapshot.setRetentionFileNum(p, SNAPSHOTS_KEPT);
    }

    private static SizeInBytes size(int bytes) {
        return SizeInBytes.valueOf(bytes);
    }

    static TimeDuration millis(long millis) {
        return TimeDuration.valueOf(millis, TimeUnit.MILLISECONDS);
    }
}
