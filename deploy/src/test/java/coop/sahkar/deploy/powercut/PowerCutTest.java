package coop.sahkar.deploy.powercut;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.base.files.FileTrees;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.proto.Sha256;
import coop.sahkar.testing.SeededTest;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Queue;
import java.util.SplittableRandom;
import java.util.TreeMap;
import java.util.concurrent.Callable;
import java.util.concurrent.ConcurrentLinkedQueue;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.stream.Stream;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.io.TempDir;

/**
 * Cuts the power at 1,000 points of a founder's, a follower's and a worker's writes. The system
 * calls are recorded once, Ratis' included, and each state is built from them. The seed selects the
 * points and the losses; since threads interleave differently in each recording, a failed state is
 * kept.
 */
@SystemStage
class PowerCutTest {
    /** Most of starting and stopping a coordinator is waiting. */
    private static final int CONCURRENT_STARTS = 8;

    /** An append can be torn in many ways, so it is cut this many times as often. */
    private static final int APPEND_WEIGHT = 5;

    private static final int MAX_FAILURES = 3;
    private static final List<String> NODES = List.of("founder", "follower", "worker");
    private static final Map<String, DiskHistory> HISTORIES = new HashMap<>();

    @TempDir private static Path scratch = Path.of("");

    @FunctionalInterface
    private interface Check {
        void verify(Path root, List<String> acknowledged) throws Exception;
    }

    /** The traced program. */
    static final class Recording {
        private Recording() {}

        public static void main(String[] args) throws Exception {
            Thread.currentThread()
                    .setUncaughtExceptionHandler((_, failure) -> {
                        failure.printStackTrace();
                        System.exit(1);
                    });
            WorkerWrites.run(Path.of(args[0], "worker"));
            CoordinatorWrites.runFounder(Path.of(args[0], "founder"));
            CoordinatorWrites.runFollower(Path.of(args[0], "follower"), Integer.parseInt(args[1]));
            System.exit(0);
        }
    }

    @BeforeAll
    static void recordWrites() throws Exception {
        assumeTrue(Files.isExecutable(Path.of("/usr/bin/strace")), "needs strace");
        Path folder = scratch.toRealPath();
        for (String node : NODES) {
            Files.createDirectory(folder.resolve(node));
        }
        Path trace = folder.resolve("trace");
        Path output = folder.resolve("output");
        List<String> command = new ArrayList<>(StraceParser.COMMAND);
        command.addAll(List.of("-o", trace.toString()));
        command.add(Path.of(System.getProperty("java.home"), "bin", "java").toString());
        command.addAll(List.of("-XX:TieredStopAtLevel=1", "--enable-native-access=ALL-UNNAMED"));
        command.addAll(List.of("-cp", System.getProperty("java.class.path")));
        command.addAll(List.of(Recording.class.getName(), folder.toString(), "" + FreePort.pick()));
        Process process =
                new ProcessBuilder(command)
                        .redirectErrorStream(true)
                        .redirectOutput(output.toFile())
                        .start();
        try {
            boolean succeeded = process.waitFor(TestDefaults.HANG) && process.exitValue() == 0;
            assertThat(succeeded).as(Files.readString(output)).isTrue();
        } finally {
            process.descendants().forEach(ProcessHandle::destroyForcibly);
            process.destroyForcibly();
        }
        for (String node : NODES) {
            DiskHistory history = StraceParser.parse(trace, folder.resolve(node));
            history.replay(folder.resolve("replay-" + node));
            assertThat(checksums(folder.resolve("replay-" + node)))
                    .as("the trace has every write")
                    .isEqualTo(checksums(folder.resolve(node)));
            HISTORIES.put(node, history);
        }
    }

    @SeededTest(fixed = 1, campaign = 3)
    void everyNodeStartsWithEverythingAcknowledged(int seed) throws Exception {
        cutPower("follower", 150, seed, CoordinatorWrites::checkFollower);
        cutPower("founder", 250, seed, CoordinatorWrites::checkFounder);
        cutPower("worker", 600, seed, WorkerWrites::check);
    }

    private static void cutPower(String node, int cuts, int seed, Check check) throws Exception {
        DiskHistory history = Objects.requireNonNull(HISTORIES.get(node));
        SplittableRandom random = new SplittableRandom(seed);
        List<Integer> points = new ArrayList<>();
        for (int i = 0; i < history.events().size(); i++) {
            boolean append =
                    history.events().get(i) instanceof DiskHistory.Write write
                            && write.offset() > 0;
            points.addAll(Collections.nCopies(append ? APPEND_WEIGHT : 1, i + 1));
        }
        Collections.shuffle(points, random);
        Queue<String> failures = new ConcurrentLinkedQueue<>();
        List<Callable<Path>> checks = new ArrayList<>();
        for (int i = 0; i < cuts; i++) {
            int point = points.get(i % points.size());
            long lossSeed = random.nextLong();
            Path root = scratch.resolve("%s-%d-%d".formatted(node, seed, i));
            checks.add(() -> {
                try {
                    if (failures.size() < MAX_FAILURES) {
                        history.cut(point, new SplittableRandom(lossSeed), root);
                        check.verify(root, history.acknowledged(point));
                    }
                } catch (Exception | AssertionError e) {
                    Path kept = Path.of("target", "power-cuts").resolve(root.getFileName());
                    FileTrees.delete(kept);
                    history.cut(point, new SplittableRandom(lossSeed), kept);
                    failures.add("%s, after event %d: %s".formatted(kept, point, e));
                }
                FileTrees.delete(root);
                return root;
            });
        }
        try (ExecutorService threads = Executors.newFixedThreadPool(CONCURRENT_STARTS)) {
            for (Future<Path> result : threads.invokeAll(checks)) {
                result.get();
            }
        }
        System.out.printf("%s: %d cuts among %d events%n", node, cuts, history.events().size());
        assertThat(failures).isEmpty();
    }

    private static Map<Path, String> checksums(Path root) throws IOException {
        Map<Path, String> checksums = new TreeMap<>();
        try (Stream<Path> files = Files.walk(root)) {
            for (Path file : files.filter(Files::isRegularFile).toList()) {
                checksums.put(root.relativize(file), Sha256.hexOf(Files.readAllBytes(file)));
            }
        }
        return checksums;
    }
}
