package coop.sahkar.deploy.lab.load;

import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.LastKnownMembership;
import coop.sahkar.coordinator.gateway.Gateway;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.log.PoolBackup;
import coop.sahkar.coordinator.log.SnapshotCodec;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.governance.ledger.Work;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.governance.vote.Motion;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.proto.time.Time;
import java.io.IOException;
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
 * Measures the public record of a large pool after a year. Every member uses the pool and lends a
 * worker every day, and a third of them vote on a proposal every two weeks.
 */
public final class RecordBench {
    private static final int MEMBERS = 1_000;
    private static final int DAYS = 365;
    private static final int DAYS_PER_PROPOSAL = 14;
    private static final int TURNOUT_ONE_IN = 3;
    private static final int MAX_DAILY_TOKENS = 50_000;
    private static final int LAYERS = 32;
    private static final int TIMEOUT_MINUTES = 10;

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
    public Map<String, Long> run() throws IOException, InterruptedException {
        Path backup = folder.resolve("year.backup");
        Files.write(backup, measureState(simulateYear()));
        command("restore", "", "coordinator", "restore", backup.toString());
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
            String key =
                    execute("", "keys", "create", "--account", "reader", "-c", address).strip();
            command("list", key, "record", "-c", address);
            command("verify", key, "record", "verify", "-c", address);
            command("backup", "", "coordinator", "backup", backup.toString(), "-c", address);
            int size = first.pool().state().governance().record().size();
            long start = begin("join");
            try (Coordinator second =
                    Coordinator.start(options("second").withJoinAddress(address), Time.system())) {
                end("join", start);
                if (second.pool().state().governance().record().size() < size) {
                    throw new BenchException("the second coordinator did not receive the record");
                }
            }
        }
        return figures;
    }

    private CoordinatorOptions options(String id) {
        return CoordinatorOptions.single(id, folder.resolve(id));
    }

    private PoolState simulateYear() {
        steps.accept("simulating %s days of %s members".formatted(DAYS, MEMBERS));
        SplittableRandom random = new SplittableRandom(1);
        PoolHistory pool =
                new PoolHistory(
                        PoolState.EMPTY,
                        System.currentTimeMillis() - Duration.ofDays(DAYS).toMillis());
        List<String> names = IntStream.range(0, MEMBERS).mapToObj(i -> "member-" + i).toList();
        for (String name : names) {
            pool.addAccount(name);
            pool.apply(pool.registration(name, false));
        }
        for (int day = 1; day <= DAYS; day++) {
            Map<String, Work> usage = new TreeMap<>();
            for (String name : names) {
                usage.put(
                        name,
                        Work.of(
                                random.nextInt(MAX_DAILY_TOKENS),
                                random.nextInt(MAX_DAILY_TOKENS),
                                LAYERS));
            }
            pool.postUsage(usage, usage);
            if (day % DAYS_PER_PROPOSAL == DAYS_PER_PROPOSAL / 2) {
                String id = "p-%06x".formatted(day);
                pool.apply(
                        pool.proposal(
                                id,
                                names.get(day),
                                Motion.POLICY,
                                new Proposal.Change(
                                        "tiers.member.requests_per_minute",
                                        Integer.toString(day))));
                for (String name : names) {
                    if (random.nextInt(TURNOUT_ONE_IN) == 0) {
                        pool.apply(pool.ballot(name, id, random.nextBoolean()));
                    }
                }
            }
            pool.advance(Duration.ofDays(1));
        }
        return pool.state();
    }

    /** Returns the state's backup. */
    private byte[] measureState(PoolState state) {
        MerkleLog record = state.governance().record();
        figures.put("record_entries", (long) record.size());
        figures.put("record_bytes", record.bytes());
        for (String type : List.of("ballot", "posting")) {
            var sizes =
                    IntStream.range(0, record.size())
                            .mapToObj(record::entry)
                            .filter(entry -> entry.startsWith("{\"type\":\"" + type))
                            .mapToInt(String::length)
                            .summaryStatistics();
            figures.put(type + "_entries", sizes.getCount());
            figures.put(type + "_bytes", sizes.getSum());
        }
        long start = begin("snapshot");
        figures.put("snapshot_bytes", (long) SnapshotCodec.write(state).length);
        end("snapshot", start);
        return PoolBackup.write(state, System.currentTimeMillis());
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
