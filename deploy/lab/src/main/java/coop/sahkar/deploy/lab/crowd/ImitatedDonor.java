package coop.sahkar.deploy.lab.crowd;

import com.google.protobuf.ByteString;
import coop.sahkar.base.Release;
import coop.sahkar.proto.Capabilities;
import coop.sahkar.proto.Capability;
import coop.sahkar.proto.Fingerprints;
import coop.sahkar.proto.ProtocolVersions;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.v1.AssignedShard;
import coop.sahkar.proto.v1.Assignment;
import coop.sahkar.proto.v1.CheckResult;
import coop.sahkar.proto.v1.CheckTask;
import coop.sahkar.proto.v1.HeldShard;
import coop.sahkar.proto.v1.LayerChecks;
import coop.sahkar.proto.v1.LinkKind;
import coop.sahkar.proto.v1.PeerEndpoint;
import coop.sahkar.proto.v1.PeerLatencies;
import coop.sahkar.proto.v1.RelayWish;
import coop.sahkar.proto.v1.ShardReport;
import coop.sahkar.proto.v1.ShardState;
import coop.sahkar.proto.v1.SpanMessage;
import coop.sahkar.proto.v1.WorkerHello;
import coop.sahkar.proto.v1.WorkerMessage;
import coop.sahkar.proto.v1.WorkerReport;
import java.io.IOException;
import java.util.EnumSet;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.SplittableRandom;

/**
 * A donor behind NAT, in one of three regions, with 16 to 128 GB of RAM and in 70 % of cases a GPU.
 * It takes shards and passes checks, but downloads and computes nothing.
 */
final class ImitatedDonor {
    private static final long GIB = 1L << 30;
    private static final List<Integer> RAM_GIB = List.of(16, 16, 32, 32, 32, 64, 64, 128);
    private static final List<Integer> GPU_GIB = List.of(0, 0, 0, 8, 8, 12, 12, 16, 16, 24);
    private static final int GPU_SPEEDUP = 10;
    private static final int CLAIMED_SPEEDUP = 20;
    private static final int REGIONS = 3;
    private static final int NEAR_MICROS = 8_000;
    private static final int FAR_MICROS = 55_000;
    private static final int SPREAD_MICROS = 15_000;
    private static final int LOAD_MILLIS = 2_000;
    private static final ByteString FINGERPRINTS = fingerprints();

    final String id;

    /**
     * Whether it overstates its speed, passes its checks, and then alters every response that it
     * takes part in.
     */
    final boolean dishonest;

    final DonorNetwork network;
    final ImitatedHead head;

    private final Crowd crowd;
    private final int region;
    private final long hostBytes;
    private final long gpuBytes;
    private final long bytesPerSecond;
    private final Map<HeldShard, ShardReport.Builder> shards = new LinkedHashMap<>();
    private final Set<HeldShard> disk = new LinkedHashSet<>();
    private List<DonorLink> links = List.of();
    private LayerChecks checks = LayerChecks.getDefaultInstance();
    private long generation;

    ImitatedDonor(Crowd crowd, int number, Credentials credentials, boolean dishonest)
            throws IOException {
        SplittableRandom random = new SplittableRandom(number);
        this.crowd = crowd;
        this.id = id(random, number);
        this.dishonest = dishonest;
        this.region = number % REGIONS;
        this.hostBytes = RAM_GIB.get(random.nextInt(RAM_GIB.size())) * GIB * 6 / 10;
        this.gpuBytes = GPU_GIB.get(random.nextInt(GPU_GIB.size())) * GIB * 8 / 10;
        this.bytesPerSecond = random.nextLong(25, 70) * GIB * (dishonest ? CLAIMED_SPEEDUP : 1);
        this.network = new DonorNetwork(crowd, credentials, number);
        this.head = new ImitatedHead(crowd, network);
    }

    static String id(int number) {
        return id(new SplittableRandom(number), number);
    }

    private static String id(SplittableRandom random, int number) {
        return "pc-%04x-%x".formatted(random.nextInt(1 << Short.SIZE), number);
    }

    private static ByteString fingerprints() {
        Fingerprints.Builder builder = new Fingerprints.Builder();
        for (int row = 0; row < Fingerprints.ROWS; row++) {
            builder.set(0, row, new float[] {1, 2, 3, 4});
        }
        return builder.build().toBytes();
    }

    void start() {
        links =
                crowd.coordinators.stream()
                        .map(address -> new DonorLink(crowd, this, address))
                        .toList();
        links.forEach(DonorLink::attach);
    }

    /** Switches the machine off. It keeps its disk. */
    void stop() {
        links.forEach(DonorLink::close);
        shards.clear();
    }

    boolean isAttached() {
        return links.stream().allMatch(DonorLink::isAttached);
    }

    boolean isServing() {
        return !shards.isEmpty() && !isLoading();
    }

    boolean isLoading() {
        return shards.values().stream()
                .anyMatch(shard -> shard.getState() != ShardState.SHARD_STATE_SERVING);
    }

    Optional<ShardReport.Builder> shard(String modelId, SpanMessage span) {
        return Optional.ofNullable(shards.get(key(modelId, span)));
    }

    private static HeldShard key(String modelId, SpanMessage span) {
        return HeldShard.newBuilder().setModelId(modelId).setSpan(span).build();
    }

    WorkerHello.Builder hello() {
        return Capabilities.announce(
                WorkerHello.newBuilder()
                        .setProtocol(ProtocolVersions.ours())
                        .setWorkerId(id)
                        .setEndpoint("127.0.0.1:1")
                        .setSoftware(Release.current().name())
                        .setLibrary("llama.cpp v0.9.0")
                        .setMemoryBytes(hostBytes)
                        .setDecodeBytesPerSecond(bytesPerSecond)
                        .setThreads(8)
                        .setRelay(RelayWish.RELAY_WISH_AUTO)
                        .setDirectLinks(true)
                        .addArchitectures("llama"),
                EnumSet.allOf(Capability.class));
    }

    WorkerReport.Builder report() {
        WorkerReport.Builder report =
                WorkerReport.newBuilder()
                        .setGeneration(generation)
                        .addAllHeld(disk)
                        .setCardBytes(gpuBytes)
                        .setCardBytesPerSecond(GPU_SPEEDUP * bytesPerSecond)
                        .setCheckRecord(checks.getRecord());
        shards.values().forEach(report::addShards);
        return report;
    }

    /** All direct links exist from the start. */
    PeerLatencies.Builder measure(List<PeerEndpoint> peers) {
        PeerLatencies.Builder latencies = PeerLatencies.newBuilder();
        for (PeerEndpoint peer : peers) {
            ImitatedDonor other = Objects.requireNonNull(crowd.donors.get(peer.getWorkerId()));
            latencies
                    .addPeersBuilder()
                    .setWorkerId(other.id)
                    .setKind(LinkKind.LINK_KIND_HOLE_PUNCH)
                    .setMicros(
                            (region == other.region ? NEAR_MICROS : FAR_MICROS)
                                    + Math.floorMod(
                                            id.hashCode() ^ other.id.hashCode(), SPREAD_MICROS));
        }
        return latencies;
    }

    void assign(Assignment assignment, DonorLink from) {
        if (assignment.getGeneration() < generation) {
            return;
        }
        generation = assignment.getGeneration();
        crowd.generation = Math.max(crowd.generation, generation);
        Map<HeldShard, ShardReport.Builder> previous = new LinkedHashMap<>(shards);
        shards.clear();
        for (AssignedShard wanted : assignment.getShardsList()) {
            HeldShard key = key(wanted.getModelId(), wanted.getSpan());
            ShardReport.Builder old = previous.get(key);
            if (old != null && old.getKvCells() == wanted.getKvCells()) {
                shards.put(key, old);
                previous.remove(key);
            } else {
                shards.put(key, load(wanted));
            }
        }
        crowd.unloads += previous.size();
        assignment.getPrefetches().getShardsList().forEach(this::download);
        if (assignment.hasChecks()) {
            pass(assignment.getChecks(), from);
        }
    }

    private void download(AssignedShard shard) {
        crowd.downloads += disk.add(key(shard.getModelId(), shard.getSpan())) ? 1 : 0;
    }

    private ShardReport.Builder load(AssignedShard wanted) {
        download(wanted);
        ShardReport.Builder shard =
                ShardReport.newBuilder()
                        .setModelId(wanted.getModelId())
                        .setSpan(wanted.getSpan())
                        .setKvCells(wanted.getKvCells())
                        .setState(ShardState.SHARD_STATE_LOADING);
        crowd.later(LOAD_MILLIS, () -> shard.setState(ShardState.SHARD_STATE_SERVING));
        return shard;
    }

    private void pass(LayerChecks next, DonorLink leader) {
        for (CheckTask task : next.getTasksList()) {
            if (checks.getTasksList().stream().noneMatch(known -> known.getId() == task.getId())) {
                CheckResult.Builder result =
                        CheckResult.newBuilder()
                                .setId(task.getId())
                                .setLayers(task.getLayers().getSpan())
                                .setFingerprints(FINGERPRINTS);
                crowd.later(
                        LOAD_MILLIS,
                        () -> leader.send(WorkerMessage.newBuilder().setCheckResult(result)));
            }
        }
        checks = next;
    }
}
