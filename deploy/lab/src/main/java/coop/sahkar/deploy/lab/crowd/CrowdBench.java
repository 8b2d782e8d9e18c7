package coop.sahkar.deploy.lab.crowd;

import com.google.common.collect.Iterables;
import com.google.common.collect.Multiset;
import coop.sahkar.coordinator.liveness.PoolScale;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.deploy.cli.support.ResourceScope;
import coop.sahkar.deploy.lab.common.BenchException;
import coop.sahkar.deploy.lab.simulate.SimulatedModels;
import coop.sahkar.deploy.server.demo.DemoFolder;
import coop.sahkar.model.store.ModelsClient;
import coop.sahkar.model.store.piece.StoreException;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.IdentityException;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.v1.Manifest;
import coop.sahkar.proto.v1.PublishRequest;
import io.grpc.StatusRuntimeException;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Path;
import java.security.GeneralSecurityException;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.Iterator;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.function.Supplier;

/**
 * Measures real coordinators under a {@link Crowd}: idle, per request, through reboots, through the
 * leader's restart, and under load. It counts their CPU time, since the crowd shares their cores.
 */
public final class CrowdBench {
    /** The name of the figure that counts all failed requests. */
    public static final String FAILURES = "failed_requests";

    private static final int FIRST_DONORS = 30;
    private static final int REBOOTS = 10;
    private static final int REBOOT_SECONDS = 4;
    private static final int RAMP_STEPS = 5;
    private static final int STREAM_SECONDS = 10;
    private static final int MIN_MEMBERS = 100;

    /** The rate at which a request's cost is measured, in a pool that is large enough. */
    private static final int SAMPLES_PER_SECOND = 50;

    private static final int DONORS_PER_SAMPLE = 6;

    /** A placement has settled once it is unchanged for this long, plus some scan intervals. */
    private static final int QUIET_MILLIS = 6_000;

    private static final int QUIET_SCANS = 4;

    private final Time time = Time.system();
    private final List<ModelManifest> models = SimulatedModels.publicManifests();
    private final Map<String, Number> figures = new LinkedHashMap<>();
    private final Plan plan;
    private final CoordinatorGroup group;
    private final Crowd crowd;
    private final Callers callers;
    private final Consumer<String> progress;

    /**
     * The sizes of a run.
     *
     * @param joining the donors that connect at once while the pool grows
     * @param seconds the length of each measurement
     * @param guests the accounts of a {@link Raid}, which replaces the other measurements; 0 for
     *     none
     */
    public record Plan(
            int donors,
            int coordinators,
            int joining,
            int requestsPerSecond,
            int seconds,
            int guests) {}

    private CrowdBench(
            Plan plan,
            CoordinatorGroup group,
            Crowd crowd,
            Callers callers,
            Consumer<String> progress) {
        this.plan = plan;
        this.group = group;
        this.crowd = crowd;
        this.callers = callers;
        this.progress = progress;
    }

    /** Returns the figures by name. */
    public static Map<String, Number> run(Plan plan, Path launcher, Consumer<String> progress)
            throws IOException, InterruptedException {
        try (ResourceScope lifetime = new ResourceScope()) {
            DemoFolder folder =
                    lifetime.add(DemoFolder.create(Path.of(System.getProperty("java.io.tmpdir"))));
            CoordinatorGroup group = lifetime.add(new CoordinatorGroup(launcher, folder.path()));
            for (int i = 1; i <= plan.coordinators(); i++) {
                progress.accept("starting coordinator " + i);
                group.add();
            }
            // A coordinator only tests that a source accepts connections.
            ServerSocket hub =
                    lifetime.add(
                            new ServerSocket(0, Short.MAX_VALUE, InetAddress.getLoopbackAddress()));
            CrowdBench bench =
                    new CrowdBench(
                            plan,
                            group,
                            lifetime.add(new Crowd(group.addresses(), group.authority())),
                            lifetime.add(new Callers(group.addresses(), group.transport())),
                            progress);
            bench.setUp("http://127.0.0.1:" + hub.getLocalPort() + "/model.gguf");
            Map<String, Number> figures =
                    plan.guests() > 0
                            ? new Raid(plan, group, bench.crowd, bench.callers, progress).measure()
                            : bench.measure();
            Multiset<String> failures = bench.callers.failures();
            figures.put(FAILURES, failures.size());
            failures.entrySet()
                    .forEach(error ->
                            progress.accept(
                                    error.getCount()
                                            + " requests failed with "
                                            + error.getElement()));
            return figures;
        } catch (IdentityException
                | GeneralSecurityException
                | StoreException
                | CompletionException
                | StatusRuntimeException e) {
            throw new BenchException("The pool failed: " + e.getMessage(), e);
        }
    }

    /** The first donors get the models, as in a pool that began small. */
    private void setUp(String source)
            throws IOException,
                    InterruptedException,
                    IdentityException,
                    GeneralSecurityException,
                    StoreException {
        if (plan.guests() > 0) {
            callers.post(
                    "/v1/policy/settings",
                    group.operatorKey(),
                    Map.of("settings", Map.of("signup.open", "on")));
        }
        int members =
                plan.guests() > 0
                        ? Raid.MEMBERS
                        : Math.max(MIN_MEMBERS, plan.requestsPerSecond() * STREAM_SECONDS);
        for (int i = 0; i < members; i++) {
            callers.addMember(group.operatorKey());
        }
        grow(0, Math.min(FIRST_DONORS, plan.donors()));
        for (ModelManifest model : models.reversed()) {
            new ModelsClient(group.addresses(), group.transport(), time)
                    .publish(
                            PublishRequest.newBuilder()
                                    .setManifest(Manifest.parseFrom(model.encoded().bytes()))
                                    .addSources(source)
                                    .build());
        }
        awaitModels();
        grow(FIRST_DONORS, plan.donors());
        progress.accept("waiting for the placement");
        settle();
    }

    private void awaitModels() throws InterruptedException {
        Polling.until(
                "the models",
                () ->
                        callers.status(0)
                                .path("models")
                                .valueStream()
                                .allMatch(model -> model.path("missing_blocks").isEmpty()));
    }

    private void grow(int from, int to)
            throws InterruptedException, IdentityException, GeneralSecurityException {
        // An open pool takes a worker that is not enrolled for a guest's.
        JoinToken token =
                plan.guests() > 0 && to > from ? group.joinToken(Role.WORKER, to - from) : null;
        for (int count = from + 1; count <= to; count++) {
            Polling.until(
                    "donors to attach",
                    () -> crowd.count(donor -> !donor.isAttached()) < plan.joining());
            crowd.add(token == null ? crowd.issue() : group.enrol(token, crowd.nextId()), false);
            if (count % 250 == 0 || count == to) {
                progress.accept("%d of %d donors have joined".formatted(count, plan.donors()));
            }
        }
    }

    private void settle() throws InterruptedException {
        Map<Long, Long> firstSeen = new HashMap<>();
        long quietMillis = QUIET_MILLIS + QUIET_SCANS * new PoolScale(plan.donors()).scanMillis();
        Polling.until(
                "the placement to settle",
                () -> {
                    long now = time.monotonicMillis();
                    long since =
                            firstSeen.computeIfAbsent(crowd.call(() -> crowd.generation), _ -> now);
                    return now - since >= quietMillis
                            && crowd.count(donor -> !donor.isAttached() || donor.isLoading()) == 0;
                });
    }

    private Map<String, Number> measure() throws IOException, InterruptedException {
        figures.put("donors", plan.donors());
        figures.put("coordinators", plan.coordinators());
        figures.put("reachable_donors", reachable(0));
        figures.put("serving_donors", crowd.count(ImitatedDonor::isServing));
        progress.accept("measuring the idle pool");
        long bytes = crowd.call(() -> crowd.controlBytes);
        figures.put("idle_cores", idleCores());
        figures.put(
                "idle_control_bytes_per_second",
                (crowd.call(() -> crowd.controlBytes) - bytes) / plan.seconds());
        figures.put("idle_heap_bytes", group.heapBytes());
        measureReboots();
        measureRestart();
        measureLoad();
        measureRequests();

        return figures;
    }

    private long reachable(int coordinator) {
        return callers.status(coordinator)
                .path("workers")
                .valueStream()
                .filter(worker -> worker.path("reached").asString().equals("relayed"))
                .count();
    }

    private double idleCores() throws IOException, InterruptedException {
        double before = group.cpuSeconds();
        time.sleep(plan.seconds(), TimeUnit.SECONDS);
        return (group.cpuSeconds() - before) / plan.seconds();
    }

    private void measureReboots() throws IOException, InterruptedException {
        progress.accept("rebooting donors");
        resetMoves();
        double before = group.cpuSeconds();
        long start = time.monotonicMillis();
        for (int i = 0; i < REBOOTS; i++) {
            int index = i * plan.donors() / REBOOTS;
            crowd.run(() -> {
                ImitatedDonor donor = List.copyOf(crowd.donors.values()).get(index);
                donor.stop();
                crowd.later(TimeUnit.SECONDS.toMillis(REBOOT_SECONDS), donor::start);
            });
            time.sleep(1_000L * plan.seconds() / REBOOTS, TimeUnit.MILLISECONDS);
        }
        figures.put("reboots_cores", (group.cpuSeconds() - before) / secondsSince(start));
        countMoves("reboots");
    }

    private void measureRestart() throws IOException, InterruptedException {
        progress.accept("killing the leader, and starting it again");
        resetMoves();
        int leader = Math.max(0, group.indexOf(callers.status(0).path("leader").asString()));
        long start = time.monotonicMillis();
        group.restart(leader);
        Polling.until(
                "donors to return",
                () ->
                        crowd.count(ImitatedDonor::isAttached) == plan.donors()
                                && reachable(leader) == plan.donors());
        figures.put("restart_seconds", secondsSince(start));
        countMoves("restart");
    }

    private void resetMoves() {
        crowd.run(() -> {
            crowd.unloads = 0;
            crowd.downloads = 0;
        });
    }

    private void countMoves(String phase) throws InterruptedException {
        settle();
        figures.put(phase + "_unloads", crowd.call(() -> crowd.unloads));
        figures.put(phase + "_downloads", crowd.call(() -> crowd.downloads));
    }

    private void measureLoad() throws IOException, InterruptedException {
        progress.accept("streaming %d responses a second".formatted(plan.requestsPerSecond()));
        Iterator<ModelManifest> next = Iterables.cycle(models).iterator();
        Supplier<CompletableFuture<?>> chat =
                () ->
                        callers.chat(
                                next.next().name(),
                                STREAM_SECONDS * ImitatedHead.TOKENS_PER_SECOND);
        // The rate rises while the restarted coordinator compiles its code and connects to the
        // heads.
        List<CompletableFuture<?>> calls = new ArrayList<>();
        for (int step = 1; step <= RAMP_STEPS; step++) {
            calls.addAll(
                    send(
                            Math.ceilDiv(step * plan.requestsPerSecond(), RAMP_STEPS),
                            plan.seconds(),
                            chat));
        }
        double before = group.cpuSeconds();
        long start = time.monotonicMillis();
        calls.addAll(send(plan.requestsPerSecond(), plan.seconds(), chat));
        figures.put("load_cores", (group.cpuSeconds() - before) / secondsSince(start));
        figures.put("load_open_streams", crowd.call(() -> crowd.streams));
        figures.put("load_requests", calls.size());
        calls.forEach(CompletableFuture::join);
    }

    private void measureRequests() throws IOException, InterruptedException {
        progress.accept("measuring the CPU time of requests");
        double idle = idleCores();
        measureRequest("chat", idle, () -> callers.chat(models.get(1).name(), 1));
        measureRequest("models", idle, () -> callers.get("/v1/models"));
        measureRequest("health", idle, () -> callers.get("/health"));
    }

    private void measureRequest(
            String name, double idleCores, Supplier<CompletableFuture<?>> request)
            throws IOException, InterruptedException {
        double before = group.cpuSeconds();
        long start = time.monotonicMillis();
        List<CompletableFuture<?>> calls =
                send(
                        Math.min(SAMPLES_PER_SECOND, plan.donors() / DONORS_PER_SAMPLE),
                        plan.seconds(),
                        request);
        calls.forEach(CompletableFuture::join);
        figures.put(
                name + "_cpu_millis",
                Math.max(
                        0,
                        1_000
                                * (group.cpuSeconds() - before - idleCores * secondsSince(start))
                                / calls.size()));
    }

    /** Sends on a fixed schedule, however slow the responses are. */
    static List<CompletableFuture<?>> send(
            int perSecond, int seconds, Supplier<CompletableFuture<?>> request)
            throws InterruptedException {
        Time time = Time.system();
        List<CompletableFuture<?>> calls = new ArrayList<>();
        long start = time.monotonicMillis();
        while (calls.size() < perSecond * seconds) {
            calls.add(request.get());
            time.sleep(
                    Math.max(0, start + 1_000L * calls.size() / perSecond - time.monotonicMillis()),
                    TimeUnit.MILLISECONDS);
        }
        return calls;
    }

    private double secondsSince(long millis) {
        return (time.monotonicMillis() - millis) / 1e3;
    }
}
