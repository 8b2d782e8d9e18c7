package coop.sahkar.donor;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.base.Release;
import coop.sahkar.donor.AutoUpgrade.Health;
import coop.sahkar.model.store.disk.WriteBudget;
import coop.sahkar.proto.v1.DonorTerms;
import coop.sahkar.proto.v1.PoolNotice;
import coop.sahkar.testing.ManualTime;
import coop.sahkar.worker.agent.config.MemoryUse;
import coop.sahkar.worker.agent.config.WorkerException;
import coop.sahkar.worker.external.EngineStatus;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.util.ArrayList;
import java.util.BitSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.OptionalDouble;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Tests the donor's controls against a fake worker, machine and clock. It is Monday, 12:00. */
class SupervisorTest {
    private static final Duration SAMPLE = Duration.ofMillis(Conditions.SAMPLE_MILLIS);

    @TempDir private Path folder;
    private final ManualTime time = new ManualTime();
    private final List<String> lines = new ArrayList<>();
    private final Problems problems = new Problems(time::now, lines::add);
    private final FakeWorker worker = new FakeWorker();
    private final FakeMachine machine = new FakeMachine();
    private final FakeInstaller installer = new FakeInstaller();
    private Supervisor supervisor;

    private static final class FakeWorker implements Supervisor.Worker {
        boolean shortOfMemory;
        @Nullable Controls runningWith;
        int starts;
        long stopsInSeconds;
        long handoverSeconds;
        int handovers;
        long resumesInSeconds = -1;
        DonorTerms terms = DonorTerms.getDefaultInstance();
        PoolNotice notice = PoolNotice.getDefaultInstance();
        long tokens;
        long bytes;
        final WriteBudget writes = new WriteBudget();
        Optional<LentEngine> engine = Optional.empty();
        boolean moved;
        boolean unloadedChats;
        Health health = Health.PENDING;
        String failure = "";
        Runnable onStop = () -> {};

        @Override
        public void start(Controls controls) throws WorkerException {
            assertThat(runningWith).isNull();
            starts++;
            if (!failure.isEmpty()) {
                throw new WorkerException(failure);
            }
            runningWith = controls;
            moved = false;
        }

        @Override
        public void stop() {
            assertThat(runningWith).isNotNull();
            runningWith = null;
            onStop.run();
        }

        @Override
        public long handoverSeconds() {
            return handoverSeconds;
        }

        @Override
        public boolean hasUnloadedChats() {
            return unloadedChats;
        }

        @Override
        public Health health() {
            return health;
        }

        @Override
        public void beginHandover() {
            handovers++;
        }

        @Override
        public boolean needsRestart() {
            return moved;
        }

        @Override
        public void announceStop(long inSeconds) {
            stopsInSeconds = inSeconds;
        }

        @Override
        public void announceTerms(DonorTerms announced) {
            terms = announced;
        }

        @Override
        public void announcePause(long inSeconds, boolean forMemory) {
            shortOfMemory = forMemory;
            resumesInSeconds = inSeconds;
        }

        @Override
        public PoolNotice notice() {
            return notice;
        }

        @Override
        public String layers() {
            return runningWith == null || engine.isPresent() ? "" : "layers 0 to 3";
        }

        @Override
        public Optional<LentEngine> engine() {
            return engine;
        }

        @Override
        public WriteBudget writes() {
            return writes;
        }

        @Override
        public boolean isAttached() {
            return runningWith != null;
        }

        @Override
        public long tokens() {
            return tokens;
        }

        @Override
        public long trafficBytes() {
            return bytes;
        }

        @Override
        public String activity() {
            return "Serving";
        }
    }

    private static final class FakeInstaller implements AutoUpgrade.Installer {
        final List<String> calls = new ArrayList<>();
        Optional<String> obstacle = Optional.empty();
        Optional<Release> downloaded = Optional.of(new Release("1.1.0"));
        Optional<Release> rolledBack = Optional.empty();
        Release installed = new Release("1.0.0");
        boolean awaitsConfirmation;

        @Override
        public Optional<String> obstacle() {
            return obstacle;
        }

        @Override
        public Process download() throws IOException {
            return run("download");
        }

        @Override
        public Optional<Release> downloaded() {
            return downloaded;
        }

        @Override
        public Process switchRelease() throws IOException {
            return run("switch");
        }

        @Override
        public Optional<Release> installed() {
            return Optional.of(installed);
        }

        @Override
        public boolean awaitsConfirmation() {
            return awaitsConfirmation;
        }

        @Override
        public void confirmStart() {
            calls.add("confirm");
        }

        @Override
        public Optional<Release> rolledBack() {
            return rolledBack;
        }

        private Process run(String step) throws IOException {
            calls.add(step);
            return new ProcessBuilder("true").start().onExit().join();
        }
    }

    private final class FakeMachine implements Sensors, Supervisor.Sleep {
        ZoneId zone = ZoneOffset.UTC;
        boolean awake;
        @Nullable Instant lastInput = Instant.EPOCH;
        double cpu;
        double gpu;
        boolean battery;
        long othersGib = 4;
        boolean underPressure;
        long shardsGib = 16;

        @Override
        public MemoryUse memory() {
            long own =
                    worker.runningWith == null
                            ? 0
                            : Math.min(
                                    shardsGib << 30,
                                    worker.runningWith.number(Limit.MEMORY).orElse(Long.MAX_VALUE));
            return new MemoryUse(32L << 30, ((32 - othersGib) << 30) - own, own, underPressure);
        }

        @Override
        public Optional<Duration> inputIdleTime() {
            return Optional.ofNullable(lastInput).map(at -> Duration.between(at, time.now()));
        }

        @Override
        public double otherCpuLoad() {
            return cpu;
        }

        @Override
        public OptionalDouble gpuLoad() {
            return gpu < 0 ? OptionalDouble.empty() : OptionalDouble.of(gpu);
        }

        @Override
        public Optional<String> prevent(boolean prevent) {
            awake = prevent;
            return Optional.empty();
        }

        @Override
        public boolean isOnBattery() {
            return battery;
        }
    }

    @BeforeEach
    void start() throws Exception {
        Controls controls = Controls.read(folder).orElse(Controls.NONE);
        supervisor =
                new Supervisor(
                        folder,
                        controls,
                        worker,
                        machine,
                        machine,
                        new AutoUpgrade(
                                new Release("1.0.0"), installer, problems, time, lines::add),
                        problems,
                        time,
                        () -> machine.zone,
                        lines::add);
        supervisor.start();
    }

    @AfterEach
    void stopClock() {
        time.close();
    }

    private void restartProcess() throws Exception {
        supervisor.close();
        worker.runningWith = null;
        worker.tokens = 0;
        worker.bytes = 0;
        worker.writes.reset(WriteBudget.Written.NOTHING);
        start();
    }

    private void change(UnaryOperator<Controls> change) throws Exception {
        change.apply(supervisor.status().controls()).write(folder);
        supervisor.tick();
    }

    private void set(Limit limit, String text) throws Exception {
        change(controls -> controls.with(limit, text));
    }

    /** Moves the clock, and returns the status line. */
    private String after(Duration duration) throws InterruptedException {
        time.jump(duration);
        supervisor.tick();
        String activity = supervisor.status().activity();
        assertThat(worker.runningWith != null)
                .as(activity)
                .isEqualTo(activity.matches("Serving|Handing over.*"));
        return activity;
    }

    private String afterSustainedLoad() throws InterruptedException {
        for (int i = 1; i < Conditions.BUSY_SAMPLES; i++) {
            assertThat(after(SAMPLE)).isEqualTo("Serving");
        }
        return after(SAMPLE);
    }

    @Test
    void aPauseOutlastsARestartAndEndsByItself() throws Exception {
        change(controls -> controls.withPauseUntil(time.now().plus(Duration.ofHours(2))));
        restartProcess();

        assertThat(after(Duration.ofMinutes(119))).isEqualTo("Paused until Mon 1 Jun 14:00");
        assertThat(WorkerState.read(folder).orElseThrow().pause().message())
                .isEqualTo("Paused until Mon 1 Jun 14:00");
        assertThat(after(Duration.ofMinutes(1))).isEqualTo("Serving");
    }

    @Test
    void itRunsInItsHoursAndAnnouncesTheirEnd() throws Exception {
        set(Limit.HOURS, "10pm-7am");

        assertThat(after(Duration.ZERO))
                .isEqualTo("Paused outside its hours, until Mon 1 Jun 22:00");
        assertThat(after(Duration.ofHours(10))).isEqualTo("Serving");
        assertThat(worker.stopsInSeconds).isEqualTo(9 * 3600);
        assertThat(after(Duration.ofHours(9).minusMinutes(10))).isEqualTo("Serving");
        assertThat(worker.stopsInSeconds).isEqualTo(600);
        assertThat(after(Duration.ofMinutes(10))).endsWith("until Tue 2 Jun 22:00");
    }

    /** Runs until 40 minutes before its hours end, with sessions that take 50 minutes to move. */
    private String approachTheEndOfItsHours(PoolNotice.Builder notice) throws Exception {
        worker.notice = notice.build();
        worker.handoverSeconds = 50 * 60;
        set(Limit.HOURS, "11am-2pm");
        assertThat(after(Duration.ofHours(1))).isEqualTo("Serving");
        return after(Duration.ofMinutes(20));
    }

    @Test
    void theHandoverStartsInTimeToBeDoneWhenTheHoursEnd() throws Exception {
        assertThat(approachTheEndOfItsHours(PoolNotice.newBuilder().setPoolName("pool")))
                .startsWith("Handing over");
        assertThat(worker.resumesInSeconds).isBetween(21 * 3600L + 2399, 21 * 3600L + 2400);
        assertThat(after(Duration.ofMinutes(39))).startsWith("Handing over");
        assertThat(worker.handovers).isOne();
        assertThat(worker.starts).isOne();
        assertThat(after(Duration.ofMinutes(1))).startsWith("Paused outside its hours");
    }

    @Test
    void aWorkerThatAModelDependsOnServesUntilItsHoursEnd() throws Exception {
        var notice = PoolNotice.newBuilder().setPoolName("pool").addDependentModels("large");
        assertThat(approachTheEndOfItsHours(notice)).isEqualTo("Serving");
        assertThat(worker.handovers).isZero();
    }

    @Test
    void aHandoverDelaysNoPauseAndEndsIfTheHoursAreExtended() throws Exception {
        approachTheEndOfItsHours(PoolNotice.newBuilder().setPoolName("pool"));
        set(Limit.HOURS, "11am-6pm");
        assertThat(after(SAMPLE)).isEqualTo("Serving");
        assertThat(worker.starts).isEqualTo(2);

        assertThat(after(Duration.ofHours(4))).startsWith("Handing over");
        machine.lastInput = time.now();
        set(Limit.WHEN_IDLE, "10m");
        assertThat(after(SAMPLE)).startsWith("Paused");
        assertThat(worker.runningWith).isNull();
    }

    @Test
    void inputPausesItUntilTheMachineIsIdleAgain() throws Exception {
        set(Limit.WHEN_IDLE, "10m");
        assertThat(after(SAMPLE)).isEqualTo("Serving");

        machine.lastInput = time.now();

        assertThat(after(SAMPLE))
                .isEqualTo("Paused until this machine has been idle for 10 minutes");
        assertThat(after(Duration.ofMinutes(9))).startsWith("Paused");
        assertThat(after(Duration.ofMinutes(1))).isEqualTo("Serving");
    }

    @Test
    void sustainedLoadOfOtherProgramsPausesIt() throws Exception {
        set(Limit.WHEN_IDLE, "1m");
        machine.cpu = 0.5;
        assertThat(afterSustainedLoad()).startsWith("Paused");

        machine.cpu = 0.1;
        assertThat(after(Duration.ofMinutes(1))).isEqualTo("Serving");

        machine.gpu = 0.9;
        assertThat(afterSustainedLoad()).startsWith("Paused");
    }

    @Test
    void itsOwnGpuLoadDoesNotPauseIt() throws Exception {
        set(Limit.WHEN_IDLE, "1m");
        machine.gpu = 1;

        for (int i = 0; i < 10 * Conditions.BUSY_SAMPLES; i++) {
            worker.tokens += 50;
            assertThat(after(SAMPLE)).isEqualTo("Serving");
        }
    }

    @Test
    void anEnginesLoadPausesItOnlyWithoutThePoolsRequests() throws Exception {
        set(Limit.WHEN_IDLE, "1m");
        machine.cpu = 1;
        machine.gpu = 1;
        worker.engine = engineWithSessions(1);
        for (int i = 0; i < 10 * Conditions.BUSY_SAMPLES; i++) {
            assertThat(after(SAMPLE)).isEqualTo("Serving");
        }
        assertThat(WorkerState.read(folder).orElseThrow().engine())
                .hasSize(2)
                .startsWith("Engine: Ollama at http://engine.test");

        worker.engine = engineWithSessions(0);
        for (int i = 0; i < 2 * Conditions.BUSY_SAMPLES; i++) {
            after(SAMPLE);
        }
        assertThat(after(SAMPLE)).startsWith("Paused");
    }

    private static Optional<LentEngine> engineWithSessions(int sessions) {
        EngineStatus.Model model = new EngineStatus.Model("tiny", "tiny@1", false, 512, 1, "");
        return Optional.of(
                new LentEngine(
                        "http://engine.test",
                        new EngineStatus("Ollama", "", List.of(model), sessions, 0)));
    }

    @Test
    void theDonorIsToldOnceIfInputCannotBeSeen() throws Exception {
        machine.lastInput = null;
        set(Limit.WHEN_IDLE, "1m");

        assertThat(after(SAMPLE)).isEqualTo("Serving");
        assertThat(lines).filteredOn(line -> line.contains("input cannot be seen")).hasSize(1);
    }

    @Test
    void theBatteryPausesItOnlyIfTheDonorAsks() throws Exception {
        machine.battery = true;
        assertThat(after(SAMPLE)).isEqualTo("Serving");

        set(Limit.ON_BATTERY, "pause");
        assertThat(after(SAMPLE)).isEqualTo("Paused while this machine is on battery");

        machine.battery = false;
        assertThat(after(SAMPLE)).isEqualTo("Serving");
    }

    @Test
    void monthlyTrafficIsCountedAcrossRestartsAndRenewed() throws Exception {
        set(Limit.MONTHLY_TRAFFIC, "2G");
        worker.bytes = 1L << 30;
        restartProcess();
        assertThat(after(SAMPLE)).isEqualTo("Serving");

        worker.bytes = 1L << 30;

        assertThat(after(Duration.ofDays(29)))
                .isEqualTo("Paused until next month: its 2.0 GiB of traffic are used up");
        assertThat(after(Duration.ofDays(1))).isEqualTo("Serving");
    }

    @Test
    void tokensAreCountedByDayAndInTotal() throws Exception {
        worker.tokens = 100;
        restartProcess();
        time.jump(Duration.ofDays(1));
        worker.tokens = 20;
        supervisor.tick();

        assertThat(supervisor.status().given())
                .isEqualTo(new Contribution(LocalDate.of(2026, 6, 2), 20, 120, 0));
    }

    @Test
    void onlyAChangeOfResourcesOrOfTheMachineRestartsIt() throws Exception {
        set(Limit.HOURS, "8-20");
        assertThat(worker.starts).isEqualTo(1);

        for (Limit limit : List.of(Limit.MEMORY, Limit.VRAM, Limit.DISK, Limit.UPLOAD)) {
            set(limit, "2G");
            assertThat(Objects.requireNonNull(worker.runningWith).number(limit)).hasValue(2L << 30);
        }
        worker.moved = true;
        supervisor.tick();

        assertThat(worker.starts).isEqualTo(6);
    }

    @Test
    void aDamagedOrDeletedFileLiftsNoLimit() throws Exception {
        set(Limit.MEMORY, "4G");
        Files.writeString(folder.resolve(Controls.FILE), "memory=lots\n");
        supervisor.tick();
        assertThat(WorkerState.read(folder).orElseThrow().problems().get(Problems.Kind.CONTROLS))
                .contains("sahkar limits --memory default");

        Files.delete(folder.resolve(Controls.FILE));
        supervisor.tick();

        assertThat(worker.starts).isEqualTo(2);
        assertThat(Controls.read(folder).orElseThrow().text(Limit.MEMORY)).isEqualTo("4G");
        assertThat(WorkerState.read(folder).orElseThrow().problems()).isEmpty();
    }

    @Test
    void aFailedRestartIsReportedAndRetried() throws Exception {
        worker.failure = "the port is in use";
        set(Limit.MEMORY, "4G");
        worker.failure = "";

        assertThat(after(Duration.ofMillis(Supervisor.RETRY_MILLIS - 1)))
                .isEqualTo("Stopped by a problem");
        assertThat(problems.last().orElseThrow().message()).endsWith("the port is in use");
        assertThat(after(Duration.ofMillis(1))).isEqualTo("Serving");
    }

    @Test
    void aTickIsDueEveryTwoSecondsAndAsSoonAsTheControlsChange() throws Exception {
        Controls.NONE.write(folder);
        Files.setLastModifiedTime(folder.resolve(Controls.FILE), FileTime.fromMillis(1_000));
        supervisor.tick();
        assertThat(supervisor.isDue()).isFalse();

        Controls.NONE.withPauseUntil(Controls.FOREVER).write(folder);
        assertThat(supervisor.isDue()).isTrue();

        supervisor.tick();
        assertThat(supervisor.isDue()).isFalse();
        time.advance(Duration.ofSeconds(2));
        assertThat(supervisor.isDue()).isTrue();
    }

    @Test
    void aShutdownDuringARestartPreventsTheNextStart() throws Exception {
        worker.moved = true;
        worker.onStop = supervisor::release;
        supervisor.tick();
        assertThat(worker.runningWith).isNull();
        assertThat(worker.starts).isOne();
    }

    @Test
    void aChoiceOfModelsAppliesWithoutARestartAndOneThatLeavesNoneIsReported() throws Exception {
        worker.notice =
                PoolNotice.newBuilder().addModels("qwen3-8b@1").addModels("gemma@2").build();
        set(Limit.MODELS, "Qwne");

        assertThat(problems.current().get(Problems.Kind.MODELS))
                .contains("qwen3-8b, gemma", "limits --models");

        set(Limit.MODELS, "Qwen3:8B");
        set(Limit.REFUSE_MODELS, "llama");

        assertThat(problems.current()).doesNotContainKey(Problems.Kind.MODELS);
        assertThat(worker.terms.getAllowedModelsList()).containsExactly("qwen3-8b");
        assertThat(worker.terms.getRefusedModelsList()).containsExactly("llama");
        assertThat(worker.starts).isOne();
    }

    @Test
    void anEntryThatMatchesNoModelIsReportedWithTheNearestName() throws Exception {
        worker.notice =
                PoolNotice.newBuilder().addModels("meta-llama-3-8b@1").addModels("gemma@2").build();

        set(Limit.REFUSE_MODELS, "gemma, llamma-3-8b.gguf");
        set(Limit.MODELS, "gemma, llama, phi");

        assertThat(WorkerState.read(folder).orElseThrow().problems().values())
                .singleElement()
                .asString()
                .contains(
                        "--refuse-models: 'llamma-3-8b' matches no model of the pool; did you mean meta-llama-3-8b?",
                        "--models: 'phi' matches no model of the pool, which has meta-llama-3-8b, gemma.");

        assertThat(new WorkerFolder(folder).poolModels()).isEqualTo(worker.notice.getModelsList());

        set(Limit.REFUSE_MODELS, "gemma");
        set(Limit.MODELS, "all");

        assertThat(problems.current()).isEmpty();
    }

    @Test
    void thePoolLearnsItsHoursAndWhenItReturns() throws Exception {
        set(Limit.HOURS, "11am-1pm");
        set(Limit.UNLOAD_IDLE, "10m");

        BitSet open = BitSet.valueOf(worker.terms.getOpenHours().toByteArray());
        assertThat(open.cardinality()).isEqualTo(14);
        assertThat(open.get(0, 24).stream()).containsExactly(11, 12);
        assertThat(worker.terms.getUnloadIdleSeconds()).isEqualTo(600);
        assertThat(after(Duration.ofHours(1))).startsWith("Paused");
        assertThat(worker.resumesInSeconds).isEqualTo(22 * 3600);
    }

    @Test
    void aPauseNamesTheModelsThatItTakesDown() throws Exception {
        worker.notice = PoolNotice.newBuilder().addDependentModels("tiny").build();

        change(controls -> controls.withPauseUntil(Controls.FOREVER));

        assertThat(worker.resumesInSeconds).isZero();
        assertThat(WorkerState.read(folder).orElseThrow().pauseWarning())
                .isEqualTo("Without this machine, the pool cannot serve tiny.");
    }

    @Test
    void theMachineIsKeptAwakeOnlyWhileItRunsOnMainsPowerWithTheDonorsConsent() throws Exception {
        assertThat(machine.awake).isTrue();
        machine.battery = true;
        var _ = after(Duration.ofMillis(Conditions.POWER_MILLIS));
        assertThat(machine.awake).isFalse();
        machine.battery = false;
        var _ = after(Duration.ofMillis(Conditions.POWER_MILLIS));
        assertThat(machine.awake).isTrue();
        set(Limit.KEEP_AWAKE, "off");
        assertThat(machine.awake).isFalse();
        set(Limit.KEEP_AWAKE, "default");
        assertThat(machine.awake).isTrue();
        change(controls -> controls.withPauseUntil(Controls.FOREVER));
        assertThat(machine.awake).isFalse();
    }

    @Test
    void hoursFollowTheMachineIntoAnotherZone() throws Exception {
        set(Limit.HOURS, "10pm-7am");
        assertThat(after(SAMPLE)).startsWith("Paused");
        machine.zone = ZoneId.of("Pacific/Auckland");
        assertThat(after(SAMPLE)).isEqualTo("Serving");
    }

    @Test
    void theDonorIsToldIfTheGpuLoadCannotBeRead() throws Exception {
        machine.gpu = -1;
        set(Limit.WHEN_IDLE, "1m");
        assertThat(after(SAMPLE)).isEqualTo("Serving");
        assertThat(lines).filteredOn(line -> line.contains("GPU's load cannot be read")).hasSize(1);
    }

    private void offer(String release) throws InterruptedException {
        worker.notice = PoolNotice.newBuilder().setSoftware(release).build();
        supervisor.tick();
        supervisor.tick();
    }

    @Test
    void aNewerReleaseIsAnnouncedOnceAndInstalledOnlyAfterOptingIn() throws Exception {
        offer("0.9.0");
        assertThat(lines).isEmpty();
        offer("1.1.0");
        assertThat(lines).singleElement().asString().contains("The pool runs Sahkar 1.1.0");
        assertThat(installer.calls).isEmpty();
    }

    @Test
    void anUpgradeWaitsForCachedChatsAndAQuietPeriod() throws Exception {
        set(Limit.AUTO_UPGRADE, "yes");
        worker.handoverSeconds = 600;
        offer("1.1.0");
        assertThat(installer.calls).containsExactly("download");
        worker.handoverSeconds = 0;
        worker.tokens = 1;
        supervisor.tick();
        assertThat(worker.runningWith).isNotNull();

        time.advance(Duration.ofMillis(Conditions.IDLE_MILLIS));
        worker.onStop = () -> installer.calls.add("stop");
        offer("1.1.0");
        assertThat(installer.calls).containsExactly("download", "stop", "switch");
        assertThat(worker.resumesInSeconds).isPositive();

        time.advance(Duration.ofMillis(AutoUpgrade.MAX_SWITCH_MILLIS));
        supervisor.tick();
        assertThat(worker.runningWith).as("resumed, since nothing restarted it").isNotNull();
    }

    @Test
    void aDownloadThatIsNotNewerIsRetriedLater() throws Exception {
        set(Limit.AUTO_UPGRADE, "yes");
        installer.downloaded = Optional.of(new Release("0.9.0"));
        offer("1.1.0");
        offer("1.1.0");
        assertThat(problems.current().get(Problems.Kind.UPGRADE)).contains("tries again later");
        time.advance(Duration.ofMillis(AutoUpgrade.RETRIES.firstMillis()));
        supervisor.tick();
        assertThat(installer.calls).containsExactly("download", "download");
    }

    @Test
    void anUnsignedOrRolledBackReleaseIsNotDownloaded() throws Exception {
        installer.obstacle = Optional.of("the pool has no TLS");
        set(Limit.AUTO_UPGRADE, "yes");
        offer("1.1.0");
        assertThat(problems.current().get(Problems.Kind.UPGRADE)).contains("no TLS");
        installer.obstacle = Optional.empty();
        installer.rolledBack = Optional.of(new Release("1.1.0"));
        offer("1.1.0");
        assertThat(problems.current().get(Problems.Kind.UPGRADE)).contains("rolled back");
        assertThat(installer.calls).isEmpty();
    }

    @Test
    void aPausedWorkerKeepsItsCachedChatsBeforeItUpgrades() throws Exception {
        set(Limit.AUTO_UPGRADE, "yes");
        worker.unloadedChats = true;
        change(controls -> controls.withPauseUntil(Controls.FOREVER));
        offer("1.1.0");
        var _ = after(Duration.ofHours(1));
        assertThat(installer.calls).containsExactly("download");

        worker.unloadedChats = false;
        supervisor.tick();
        assertThat(installer.calls).containsExactly("download", "switch");
    }

    /** The worker has one state at first, and another from then on. The script waits 600 s. */
    @ParameterizedTest
    @CsvSource({
        "PENDING, SERVING, 0",
        "FAILED, SERVING, 0",
        "PENDING, UNASSIGNED, 10",
        "REFUSED, UNASSIGNED, 10",
        "PENDING, PENDING, 480",
        "PENDING, REFUSED, 900",
        "PENDING, FAILED, 900",
        "FAILED, UNASSIGNED, 900",
        "FAILED, PENDING, 900"
    })
    void anUpgradeIsConfirmedInTimeUnlessTheReleaseCannotServe(
            Health first, Health then, int expectedSeconds) throws Exception {
        installer.awaitsConfirmation = true;
        worker.health = first;
        restartProcess();
        assertThat(installer.calls).isEmpty();

        worker.health = then;
        supervisor.tick();
        int seconds = 0;
        for (; installer.calls.isEmpty() && seconds < 1_000; seconds += 10) {
            var _ = after(Duration.ofSeconds(10));
        }
        assertThat(seconds).isEqualTo(expectedSeconds);
    }

    @Test
    void theDonorsPauseOrStopDoesNotRollAnUpgradeBack() throws Exception {
        installer.awaitsConfirmation = true;
        restartProcess();
        supervisor.release();
        assertThat(installer.calls).containsExactly("confirm");

        restartProcess();
        change(controls -> controls.withPauseUntil(Controls.FOREVER));
        assertThat(installer.calls).containsExactly("confirm", "confirm");
    }

    @Test
    void afterAManualUpgradeTheWorkerAsksForARestart() throws Exception {
        set(Limit.AUTO_UPGRADE, "yes");
        installer.installed = new Release("1.1.0");
        installer.downloaded = Optional.empty();
        offer("1.1.0");
        assertThat(installer.calls).isEmpty();
        assertThat(problems.current().get(Problems.Kind.UPGRADE))
                .isEqualTo("Sahkar 1.1.0 is installed; restart the worker to use it");

        offer("1.2.0");
        assertThat(installer.calls).containsExactly("download");
    }

    private String afterSamples(int count) throws InterruptedException {
        for (int i = 1; i < count; i++) {
            after(SAMPLE);
        }
        return after(SAMPLE);
    }

    private long lentGib() {
        return Objects.requireNonNull(worker.runningWith).number(Limit.MEMORY).orElseThrow() >> 30;
    }

    @Test
    void memoryThatOthersNeedIsGivenBackAndLentAgainLater() throws Exception {
        set(Limit.MEMORY, "16G");
        machine.othersGib = 16;
        assertThat(afterSustainedLoad()).isEqualTo("Paused while other programs need the memory");
        machine.othersGib = 4;
        assertThat(afterSamples(MemoryPressure.RECOVERY_SAMPLES)).isEqualTo("Serving");
        assertThat(lentGib()).isEqualTo(16);

        machine.othersGib = 16;
        assertThat(afterSamples(100)).startsWith("Paused");
        assertThat(after(Duration.ofMillis(MemoryPressure.PAUSE_MILLIS))).isEqualTo("Serving");
        assertThat(lentGib()).isEqualTo(11);
        assertThat(problems.current()).containsKey(Problems.Kind.MEMORY);
        int starts = worker.starts;
        afterSamples(100);
        assertThat(worker.starts).isEqualTo(starts);

        machine.othersGib = 4;
        afterSamples(MemoryPressure.RECOVERY_SAMPLES);
        assertThat(lentGib()).isEqualTo(16);
        assertThat(problems.current()).isEmpty();
    }

    @Test
    void resumeEndsAPauseForMemory() throws Exception {
        set(Limit.MEMORY, "16G");
        machine.othersGib = 16;
        assertThat(afterSustainedLoad()).isEqualTo(Pause.SHORT_OF_MEMORY.message());
        assertThat(worker.shortOfMemory).as("the coordinator is notified").isTrue();
        assertThat(WorkerState.read(folder).orElseThrow().isPausedByDonor()).isFalse();

        Controls.read(folder).orElseThrow().withoutPause().write(folder);

        assertThat(afterSamples(1)).isEqualTo("Serving");
        assertThat(afterSustainedLoad()).isEqualTo("Serving");
    }

    @Test
    void aWorkerThatWouldFreeLittleDoesNotPause() throws Exception {
        set(Limit.MEMORY, "200M");
        machine.othersGib = 31;

        assertThat(afterSustainedLoad()).isEqualTo("Serving");
    }

    @Test
    void theSystemsOwnWarningCountsOnceOthersHaveTakenMemory() throws Exception {
        set(Limit.MEMORY, "8G");
        machine.underPressure = true;
        assertThat(afterSustainedLoad()).isEqualTo("Serving");

        machine.othersGib += 4;

        assertThat(afterSustainedLoad()).isEqualTo(Pause.SHORT_OF_MEMORY.message());
        assertThat(afterSamples(MemoryPressure.RECOVERY_SAMPLES))
                .isEqualTo(Pause.SHORT_OF_MEMORY.message());
    }

    @Test
    void aDonorMayLendAllFreeMemory() throws Exception {
        machine.shardsGib = 28;
        assertThat(afterSamples(10)).isEqualTo("Serving");
    }

    @Test
    void theDaysWritesOutlastARestartAndEndAtMidnight() throws Exception {
        set(Limit.DAILY_WRITES, "10G");
        worker.writes.onCacheWrite(5L << 30);
        restartProcess();
        assertThat(worker.writes.cacheBytesLeft()).isZero();
        assertThat(problems.current()).containsKey(Problems.Kind.WRITES);

        after(Duration.ofHours(12));
        assertThat(worker.writes.cacheBytesLeft()).isEqualTo(5L << 30);
        assertThat(problems.current()).isEmpty();
    }

    @Test
    void theSavedCauseOfAPauseDecidesOrElseAnOlderWorkersMessage() throws Exception {
        for (Pause.Cause cause : Pause.Cause.values()) {
            Pause reworded = new Pause(cause, "Other words");
            new WorkerState(reworded, Instant.EPOCH, Map.of(), "", false, List.of(), List.of())
                    .write(folder);
            assertThat(WorkerState.read(folder).orElseThrow().pause()).isEqualTo(reworded);
        }
        Map<String, Pause.Cause> older =
                Map.of(
                        "", Pause.Cause.NONE,
                        "Paused until you resume", Pause.Cause.DONOR,
                        "Paused while other programs need the memory", Pause.Cause.MEMORY,
                        "Paused for an upgrade", Pause.Cause.UPGRADE);
        older.forEach((message, cause) ->
                assertThat(Pause.parse("", message)).isEqualTo(new Pause(cause, message)));
    }

    @Test
    void aServicesInstallationLearnsWhetherTheWorkerReachesItsPool() throws Exception {
        new WorkerFolder(folder).awaitAttached();
        new WorkerState(
                        Pause.NONE,
                        Instant.EPOCH,
                        Map.of(Problems.Kind.CONNECTION, "No route"),
                        "",
                        false,
                        List.of(),
                        List.of())
                .write(folder);
        assertThatThrownBy(new WorkerFolder(folder)::awaitAttached)
                .hasMessageContaining("No route");
    }
}
