package coop.sahkar.deploy.lab.load;

import coop.sahkar.base.files.AtomicFiles;
import coop.sahkar.base.files.FileTrees;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.LastKnownMembership;
import coop.sahkar.coordinator.gateway.Gateway;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.log.SegmentStore;
import coop.sahkar.coordinator.log.SnapshotCodec;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.governance.ledger.UsageBatch;
import coop.sahkar.governance.ledger.Work;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.proto.time.Time;
import java.io.IOException;
import java.lang.management.ManagementFactory;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.IntStream;

/**
 * Measures the public record of a large pool after years of use. Every member uses the pool every
 * day, and up to 5,000 lend a worker. Every two weeks there is a proposal, with enough signed
 * ballots for its quorum.
 */
public final class RecordBench {
    private static final int DAYS_PER_YEAR = 365;
    private static final int DAYS_PER_PROPOSAL = 14;
    private static final int MAX_DAILY_TOKENS = 50_000;
    private static final int LAYERS = 32;
    private static final int TIMEOUT_MINUTES = 120;
    private static final int POLL_MILLIS = 100;

    /** With their owners, they stay within the ledger's limit on accounts. */
    private static final int MAX_WORKERS = 5_000;

    private final Path folder;
    private final Path launcher;
    private final Consumer<String> steps;
    private final Map<String, Long> figures = new LinkedHashMap<>();

    /** Creates a benchmark that writes into an empty folder. */
    public RecordBench(Path folder, Path launcher, Consumer<String> steps) {
        this.folder = folder;
        this.launcher = launcher;
        this.steps = steps;
    }

    /** Returns the figures by name; each name ends in its unit. */
    public Map<String, Long> run(int years, int accounts) throws IOException, InterruptedException {
        Path backup = folder.resolve("pool.backup");
        writeHistory(years, accounts, backup);
        command("restore", "", "coordinator", "restore", backup.toString());
        Files.delete(backup);
        String raft =
                LastKnownMembership.read(folder.resolve("coordinator"))
                        .orElseThrow()
                        .raftEndpoint();
        CoordinatorOptions restored =
                options("coordinator")
                        .withRaft("127.0.0.1", Integer.parseInt(raft.replaceFirst(".*:", "")));
        try (Coordinator first = Coordinator.start(restored, Time.system());
                Gateway gateway =
                        Gateway.start(
                                first, GatewayOptions.defaults().withAddress("127.0.0.1", 0))) {
            String address = "127.0.0.1:" + gateway.port();
            first.announce(address);
            // The pool may have no room for another account.
            String key =
                    execute("", "keys", "create", "--account", "member-0", "-c", address).strip();
            command("list", key, "record", "-c", address);
            command("verify", key, "record", "verify", "-c", address);
            command("verify_again", key, "record", "verify", "-c", address);
            command("backup", "", "coordinator", "backup", backup.toString(), "-c", address);
            figures.put("backup_bytes", Files.size(backup));
            Files.delete(backup);
            command("revoke", "", "keys", "revoke", "member-1", "-c", address);
            System.gc();
            figures.put(
                    "coordinator_heap_bytes",
                    ManagementFactory.getMemoryMXBean().getHeapMemoryUsage().getUsed());
            figures.put("heap_limit_bytes", Runtime.getRuntime().maxMemory());
            measureJoin(first.pool().state().governance().record(), address);
        }
        return figures;
    }

    private void measureJoin(MerkleLog record, String address) throws InterruptedException {
        long start = begin("join");
        try (Coordinator second =
                Coordinator.start(options("second").withJoinAddress(address), Time.system())) {
            end("join", start);
            while (second.pool().state().governance().record().size() < record.size()
                    || !second.segments().missing(record).isEmpty()) {
                if (System.nanoTime() - start > TimeUnit.MINUTES.toNanos(TIMEOUT_MINUTES)) {
                    throw new BenchException("the second coordinator did not receive the record");
                }
                Thread.sleep(POLL_MILLIS);
            }
            end("join_with_segments", start);
        }
    }

    private CoordinatorOptions options(String id) {
        return CoordinatorOptions.single(id, folder.resolve(id));
    }

    /** Simulates the pool, and leaves nothing of it but a backup. */
    private void writeHistory(int years, int accounts, Path backup) throws IOException {
        steps.accept("creating %s accounts".formatted(accounts));
        Path files = folder.resolve("history");
        SegmentStore segments = new SegmentStore(files);
        SplittableRandom random = new SplittableRandom(1);
        int days = years * DAYS_PER_YEAR;
        List<String> names = IntStream.range(0, accounts).mapToObj(i -> "member-" + i).toList();
        PoolHistory pool =
                PoolHistory.foundedBy(
                        names, System.currentTimeMillis() - Duration.ofDays(days).toMillis());
        names.forEach(name -> pool.apply(pool.registration(name, false)));
        for (int day = 1; day <= days; day++) {
            if (day % DAYS_PER_YEAR == 1) {
                steps.accept("simulating year %s of %s".formatted(day / DAYS_PER_YEAR + 1, years));
            }
            postUsage(pool, names, random);
            if (day % DAYS_PER_PROPOSAL == DAYS_PER_PROPOSAL / 2) {
                vote(pool, names, day, random);
            }
            pool.advance(Duration.ofDays(1));
            pool.seal(segments);
            if (day == DAYS_PER_YEAR) {
                figures.put("first_year_snapshot_bytes", snapshotBytes(pool));
            }
        }
        long start = begin("snapshot");
        figures.put("snapshot_bytes", snapshotBytes(pool));
        end("snapshot", start);
        figures.put("record_entries", (long) pool.record().size());
        figures.put("record_bytes", pool.record().bytes());
        figures.put("record_segments", (long) pool.record().segments().size());
        PoolBackup content = new PoolBackup(pool.state(), pool.nowMillis());
        PoolBackup.requireComplete(
                AtomicFiles.stream(backup, out -> content.writeTo(out, segments)));
        FileTrees.delete(files);
    }

    private static long snapshotBytes(PoolHistory pool) {
        return SnapshotCodec.write(pool.state()).length;
    }

    private static void postUsage(PoolHistory pool, List<String> names, SplittableRandom random) {
        int perBatch = UsageBatch.MAX_ENTRIES / 2;
        for (int from = 0; from < names.size(); from += perBatch) {
            Map<String, Work> payers = new TreeMap<>();
            Map<String, Work> workers = new TreeMap<>();
            for (int i = from; i < Math.min(from + perBatch, names.size()); i++) {
                Work work =
                        Work.of(
                                random.nextInt(MAX_DAILY_TOKENS),
                                random.nextInt(MAX_DAILY_TOKENS),
                                LAYERS);
                payers.put(names.get(i), work);
                workers.merge(names.get(i % MAX_WORKERS), work, Work::plus);
            }
            pool.postUsage(payers, workers);
        }
    }

    private static void vote(
            PoolHistory pool, List<String> names, int day, SplittableRandom random) {
        String id = "p-%06x".formatted(day);
        int first = random.nextInt(names.size());
        pool.apply(
                pool.proposal(
                        id,
                        names.get(first),
                        Motion.POLICY,
                        new Proposal.Change(
                                "tiers.member.requests_per_minute", Integer.toString(day))));
        int quorum = pool.state().assembly().rules().votesNeeded(names.size());
        for (int i = 0; i < quorum; i++) {
            pool.apply(
                    pool.ballot(names.get((first + i) % names.size()), id, random.nextBoolean()));
        }
    }

    private void command(String name, String key, String... arguments)
            throws IOException, InterruptedException {
        long start = begin(name);
        var _ = execute(key, arguments);
        end(name, start);
    }

    /** Runs a command that must succeed, and returns its output. */
    private String execute(String key, String... arguments)
            throws IOException, InterruptedException {
        Path out = folder.resolve("stdout");
        Path err = folder.resolve("stderr");
        ProcessBuilder builder =
                new ProcessBuilder(launcher.toString())
                        .redirectOutput(out.toFile())
                        .redirectError(err.toFile());
        builder.command().addAll(List.of(arguments));
        builder.environment()
                .putAll(
                        Map.of(
                                "SAHKAR_API_KEY",
                                key,
                                "SAHKAR_DATA",
                                folder.toString(),
                                "XDG_CONFIG_HOME",
                                folder.toString()));
        Process process = builder.start();
        try {
            if (!process.waitFor(TIMEOUT_MINUTES, TimeUnit.MINUTES) || process.exitValue() != 0) {
                throw new BenchException(
                        "'sahkar %s' failed: %s%s"
                                .formatted(
                                        String.join(" ", arguments),
                                        Files.readString(out),
                                        Files.readString(err)));
            }
        } finally {
            process.destroy();
        }
        return Files.readString(out);
    }

    private long begin(String name) {
        steps.accept("measuring " + name);
        return System.nanoTime();
    }

    private void end(String name, long startNanos) {
        figures.put(
                name + "_millis", TimeUnit.NANOSECONDS.toMillis(System.nanoTime() - startNanos));
    }
}
