package coop.sahkar.deploy.rules;

import static com.tngtech.archunit.base.DescribedPredicate.describe;
import static com.tngtech.archunit.core.domain.JavaClass.Predicates.resideInAnyPackage;
import static com.tngtech.archunit.lang.syntax.ArchRuleDefinition.noClasses;
import static com.tngtech.archunit.library.dependencies.SlicesRuleDefinition.slices;
import static org.assertj.core.api.Assertions.assertThat;

import com.tngtech.archunit.base.DescribedPredicate;
import com.tngtech.archunit.core.domain.JavaAccess;
import com.tngtech.archunit.core.domain.JavaClass;
import com.tngtech.archunit.core.domain.JavaClasses;
import com.tngtech.archunit.core.importer.ClassFileImporter;
import com.tngtech.archunit.core.importer.ImportOption;
import coop.sahkar.testing.SystemStage;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.SymbolLookup;
import java.util.Comparator;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Random;
import java.util.Set;
import java.util.UUID;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.junit.jupiter.api.BeforeAll;
import org.junit.jupiter.api.Test;

/** Enforces the dependency rules between modules and packages. */
@SystemStage
class ArchitectureTest {
    /**
     * A Maven module.
     *
     * @param packageName its root package, under {@code coop.sahkar}
     * @param uses the folders of the modules that it may use
     */
    private record Module(String folder, String packageName, String uses) {}

    private static final String SHARED = "proto proto/base proto/model";
    private static final String FOR_DONORS =
            SHARED + " governance governance/verifier worker worker/donor client";
    private static final String FOR_SERVERS =
            FOR_DONORS + " deploy/cli coordinator coordinator/gateway";

    private static final List<Module> MODULES =
            List.of(
                    new Module("proto", "proto", ""),
                    new Module("proto/base", "base", "proto"),
                    new Module("proto/model", "model", "proto proto/base"),
                    new Module("governance", "governance", "proto"),
                    new Module("governance/verifier", "verifier", "proto proto/base governance"),
                    new Module("coordinator", "coordinator", SHARED + " governance"),
                    new Module(
                            "coordinator/gateway",
                            "coordinator.gateway",
                            SHARED + " governance coordinator"),
                    new Module("worker", "worker", SHARED),
                    new Module("worker/donor", "donor", SHARED + " governance worker"),
                    new Module("client", "client", "proto"),
                    new Module("deploy/cli", "deploy", FOR_DONORS),
                    new Module("deploy/server", "deploy.server", FOR_SERVERS),
                    new Module("deploy/lab", "deploy.lab", FOR_SERVERS + " deploy/server"),
                    new Module("deploy", "deploy.packaging", ""));

    private static final String GENERATED = "coop.sahkar.proto.v1..";

    /** Packages that convert between protobuf messages and domain values. */
    private static final String[] EDGES = {
        "coop.sahkar.proto..",
        "coop.sahkar.client..",
        "coop.sahkar.coordinator",
        "coop.sahkar.base.relay..",
        "coop.sahkar.model.capacity..",
        "coop.sahkar.model.store..",
        "coop.sahkar.donor..",
        "coop.sahkar.verifier..",
        "coop.sahkar.coordinator.cluster..",
        "coop.sahkar.coordinator.control..",
        "coop.sahkar.coordinator.gateway..",
        "coop.sahkar.coordinator.identity..",
        "coop.sahkar.coordinator.log..",
        "coop.sahkar.coordinator.copies..",
        "coop.sahkar.coordinator.routing..",
        "coop.sahkar.worker.agent..",
        "coop.sahkar.worker.external",
        "coop.sahkar.worker.head..",
        "coop.sahkar.worker.headservice..",
        "coop.sahkar.worker.prompt..",
        "coop.sahkar.worker.warmup..",
        "coop.sahkar.worker.relay..",
        "coop.sahkar.worker.peers..",
        "coop.sahkar.worker.ring..",
        "coop.sahkar.deploy.."
    };

    /** Packages of pure, deterministic code. */
    private static final String[] CORES = {
        "coop.sahkar.governance..",
        "coop.sahkar.coordinator.state..",
        "coop.sahkar.coordinator.cost..",
        "coop.sahkar.coordinator.placement.."
    };

    /** Pure classes in packages that also contain threads or sockets. */
    private static final List<String> CORE_CLASSES =
            List.of(
                    "coop.sahkar.client.http.RetryDelays",
                    "coop.sahkar.client.routing.Course",
                    "coop.sahkar.client.routing.Meter",
                    "coop.sahkar.client.routing.Need",
                    "coop.sahkar.client.routing.Policy",
                    "coop.sahkar.client.routing.Router",
                    "coop.sahkar.client.routing.Standing",
                    "coop.sahkar.client.routing.Standings",
                    "coop.sahkar.client.routing.TokenEstimate",
                    "coop.sahkar.client.routing.SlidingWindow",
                    "coop.sahkar.coordinator.gateway.generation.AdmissionQueue",
                    "coop.sahkar.coordinator.gateway.generation.GenerationStateMachine",
                    "coop.sahkar.coordinator.gateway.core.RequestRules",
                    "coop.sahkar.proto.BandwidthPacer",
                    "coop.sahkar.coordinator.relay.RelayRules",
                    "coop.sahkar.coordinator.routing.Coverage",
                    "coop.sahkar.coordinator.routing.StageOffers",
                    "coop.sahkar.coordinator.routing.Readiness",
                    "coop.sahkar.coordinator.routing.RouteGraph",
                    "coop.sahkar.coordinator.routing.RepairRouter",
                    "coop.sahkar.coordinator.routing.Router",
                    "coop.sahkar.coordinator.routing.StageCost",
                    "coop.sahkar.coordinator.usage.UsageBuffer",
                    "coop.sahkar.coordinator.usage.UsageMeter",
                    "coop.sahkar.coordinator.usage.UsageBatchBuilder",
                    "coop.sahkar.proto.Cuts",
                    "coop.sahkar.proto.LlamaRelease",
                    "coop.sahkar.worker.agent.host.ShardStateMachine",
                    "coop.sahkar.worker.agent.reconcile.Reconciler",
                    "coop.sahkar.worker.ring.RingSession",
                    "coop.sahkar.worker.ring.SessionRouter",
                    "coop.sahkar.worker.ring.SessionStages",
                    "coop.sahkar.worker.engine.session.Admission",
                    "coop.sahkar.worker.engine.batch.BatchPolicy",
                    "coop.sahkar.worker.boundarylog.BoundaryLog",
                    "coop.sahkar.worker.stage.FrameSlicer",
                    "coop.sahkar.worker.boundarylog.LogBudget",
                    "coop.sahkar.worker.boundarylog.LogPage",
                    "coop.sahkar.worker.boundarylog.ReplayFrames",
                    "coop.sahkar.worker.engine.session.FrameRules",
                    "coop.sahkar.worker.engine.session.StageSession",
                    "coop.sahkar.model.manifest.GgufManifest",
                    "coop.sahkar.model.shard.ShardPlan",
                    "coop.sahkar.worker.prompt.TextAssembler",
                    "coop.sahkar.worker.peers.PeerLatencyTable");

    /** The modules whose timeouts run on the injected clock; commands supply that clock. */
    private static final String[] TIMED = {
        "coop.sahkar.proto..",
        "coop.sahkar.base..",
        "coop.sahkar.model..",
        "coop.sahkar.governance..",
        "coop.sahkar.coordinator..",
        "coop.sahkar.worker..",
        "coop.sahkar.client.."
    };

    /** Methods and constructors that read the system clock, wait on it or schedule on it. */
    private static final Pattern SYSTEM_TIME =
            Pattern.compile(
                    String.join(
                            "|",
                            "java.lang.System.(nanoTime|currentTimeMillis)",
                            "java.time.\\w+.(now|system\\w*)",
                            "java.lang.Thread.sleep",
                            "java.util.Timer.<init>",
                            "java.util.concurrent.TimeUnit.sleep",
                            "java.util.concurrent.locks.LockSupport.park(Nanos|Until)",
                            "java.util.concurrent.Executors.new\\w*Scheduled\\w*",
                            "java.util.concurrent.ScheduledThreadPoolExecutor.<init>",
                            "java.util.concurrent.CompletableFuture.(delayedExecutor|orTimeout|completeOnTimeout)",
                            ".*\\.(netty|armeria)\\..*\\.schedule\\w*"));

    private static final Pattern NEW_HTTP_CLIENT =
            Pattern.compile(
                    "java.net.http.HttpClient.new\\w+|java.net.URL.open\\w+|.*armeria.client\\..*");

    /** The project's own ways to get the system clock. */
    private static final Pattern SYSTEM_CLOCK_FACTORY =
            Pattern.compile("coop.sahkar.proto.(time.Time|PoolClock).system");

    /**
     * Public entry points with a default clock, and code that measures this machine or waits for
     * Ratis or a socket.
     */
    private static final List<String> MAY_CHOOSE_THE_SYSTEM_CLOCK =
            List.of(
                    "coop.sahkar.client.InferenceClient",
                    "coop.sahkar.client.http.ServiceBuilder",
                    "coop.sahkar.client.pool.CoordinatorChannel",
                    "coop.sahkar.client.pool.PoolProvider",
                    "coop.sahkar.coordinator.raft.RatisLog",
                    "coop.sahkar.proto.PoolClock",
                    "coop.sahkar.proto.tls.Joining",
                    "coop.sahkar.proto.tls.Renewal",
                    "coop.sahkar.proto.tls.Transport",
                    "coop.sahkar.worker.agent.JitWarmUp",
                    "coop.sahkar.worker.agent.host.SpeedProbe",
                    "coop.sahkar.worker.draft.DraftModel",
                    "coop.sahkar.worker.engine.StageWarmup",
                    "coop.sahkar.worker.engine.StageEngine",
                    "coop.sahkar.worker.llama.ComputeThreads",
                    "coop.sahkar.model.hub.HubClient",
                    "coop.sahkar.worker.peers.GrpcPinger",
                    "coop.sahkar.model.store.publish.RemoteModel");

    private static JavaClasses projectClasses = new ClassFileImporter().importPackages();

    @BeforeAll
    static void importClasses() {
        projectClasses =
                new ClassFileImporter()
                        .withImportOption(ImportOption.Predefined.DO_NOT_INCLUDE_TESTS)
                        .withImportOption(location -> !location.contains("-tests.jar"))
                        .importPackages("coop.sahkar");
    }

    @Test
    void eachClassIsInTheModuleThatItsPackageNames() {
        assertThat(SourceTree.javaFiles())
                .map(SourceTree::relative)
                .filteredOn(file -> file.contains("/src/main/java/"))
                .hasSizeGreaterThan(1_000)
                .allSatisfy(file ->
                        assertThat(file)
                                .startsWith(
                                        moduleOf(
                                                                file.replaceFirst(
                                                                                ".*/src/main/java/",
                                                                                "")
                                                                        .replace('/', '.'))
                                                        .folder()
                                                + "/src/"));
    }

    @Test
    void modulesHaveOnlyAllowedDependencies() {
        for (Module module : MODULES) {
            List<String> allowed = List.of(module.uses().split(" ", -1));
            assertThat(dependenciesOf(type -> moduleOf(type.getName()).equals(module)))
                    .as("the modules that %s uses", module.folder())
                    .filteredOn(used -> !used.equals(module.folder()))
                    .isSubsetOf(allowed);
        }
    }

    /** Replaying the Raft log must not depend on a release's table of architectures. */
    @Test
    void theReplicatedStateDoesNotReadModels() {
        assertThat(dependenciesOf(resideInAnyPackage("coop.sahkar.coordinator.state..")))
                .contains("governance")
                .doesNotContain("proto/model");
    }

    /** Returns the folders of the modules whose classes these classes refer to. */
    private static Set<String> dependenciesOf(Predicate<JavaClass> origins) {
        return projectClasses.stream()
                .filter(origins)
                .flatMap(type -> type.getDirectDependenciesFromSelf().stream())
                .map(dependency -> dependency.getTargetClass().getBaseComponentType().getName())
                .filter(name -> name.startsWith("coop.sahkar."))
                .map(name -> moduleOf(name).folder())
                .collect(Collectors.toSet());
    }

    private static Module moduleOf(String className) {
        return MODULES.stream()
                .filter(module -> className.startsWith("coop.sahkar." + module.packageName() + "."))
                .max(Comparator.comparingInt(module -> module.packageName().length()))
                .orElseThrow(() -> new AssertionError(className + " is in no module"));
    }

    /** The packages of {@code client} are released and cannot move. */
    @Test
    void packagesOutsideTheClientHaveNoCycles() {
        for (String module :
                List.of(
                        "proto",
                        "base",
                        "model",
                        "governance",
                        "coordinator",
                        "worker",
                        "donor",
                        "deploy")) {
            slices().matching("coop.sahkar.(**)")
                    .should()
                    .beFreeOfCycles()
                    .check(projectClasses.that(resideInAnyPackage("coop.sahkar." + module + "..")));
        }
    }

    /** The Java library cannot depend on it, and benchmarks talk only to local servers. */
    @Test
    void thereIsOneHttpClient() {
        noClasses()
                .that()
                .resideOutsideOfPackages(
                        "coop.sahkar.base.http", "coop.sahkar.client..", "coop.sahkar.deploy.lab..")
                .should()
                .accessTargetWhere(accessTo(NEW_HTTP_CLIENT))
                .check(projectClasses);
    }

    @Test
    void ratisIsUsedInOnePackage() {
        noClasses()
                .that()
                .resideOutsideOfPackage("coop.sahkar.coordinator.raft..")
                .should()
                .dependOnClassesThat()
                .resideInAPackage("org.apache.ratis..")
                .check(projectClasses);
    }

    @Test
    void nativeCodeIsCalledOnlyInTheLlamaPackages() {
        noClasses()
                .that()
                .resideOutsideOfPackage("coop.sahkar.worker.llama..")
                .and()
                .doNotHaveSimpleName("TunDevice") // only benchmarks emulate networks
                .and()
                .doNotHaveSimpleName(
                        "WindowsProcess") // every command needs it, and JNA is slow to load
                .should()
                .dependOnClassesThat()
                .belongToAnyOf(Linker.class, SymbolLookup.class, FunctionDescriptor.class)
                .check(projectClasses);
    }

    @Test
    void protobufMessagesStayAtTheEdges() {
        noClasses()
                .that()
                .resideOutsideOfPackages(EDGES)
                .should()
                .dependOnClassesThat()
                .resideInAPackage(GENERATED)
                .check(projectClasses);
    }

    @Test
    void coresUseNoIoThreadsClocksOrRandomness() {
        noClasses()
                .that(resideInAnyPackage(CORES).or(describe("are cores", ArchitectureTest::isCore)))
                .and()
                .doNotHaveSimpleName("PlacementLoop") // the thread that drives the planner
                .should()
                .dependOnClassesThat()
                .resideInAnyPackage(
                        "java.io..",
                        "java.net..",
                        "java.nio.file..",
                        "java.nio.channels..",
                        "java.util.concurrent..",
                        "io.grpc..",
                        "org.slf4j..")
                .orShould()
                .dependOnClassesThat()
                .belongToAnyOf(Thread.class, Random.class, UUID.class, HashMap.class, HashSet.class)
                .orShould()
                .callMethod(System.class, "currentTimeMillis")
                .orShould()
                .callMethod(System.class, "nanoTime")
                .orShould()
                .callMethod(Math.class, "random")
                .check(projectClasses);
    }

    @Test
    void onlyOnePackageUsesTheSystemClock() {
        noClasses()
                .that()
                .resideInAnyPackage(TIMED)
                .and()
                .resideOutsideOfPackage("coop.sahkar.proto.time")
                .should()
                .accessTargetWhere(accessTo(SYSTEM_TIME))
                .because("tests must be able to advance the clock: take a Time as an argument")
                .check(projectClasses);
    }

    @Test
    void theClockIsPassedIn() {
        noClasses()
                .that()
                .resideInAnyPackage(TIMED)
                .and(
                        describe(
                                "are not exempt",
                                type -> !MAY_CHOOSE_THE_SYSTEM_CLOCK.contains(outermost(type))))
                .should()
                .accessTargetWhere(accessTo(SYSTEM_CLOCK_FACTORY))
                .check(projectClasses);
        assertThat(MAY_CHOOSE_THE_SYSTEM_CLOCK).allMatch(projectClasses::contain);
    }

    /** Matches calls and method references. */
    private static DescribedPredicate<JavaAccess<?>> accessTo(Pattern members) {
        return describe(
                "the target is " + members,
                access ->
                        members.matcher(access.getTargetOwner().getName() + "." + access.getName())
                                .matches());
    }

    private static String outermost(JavaClass type) {
        return type.getName().replaceFirst("\\$.*", "");
    }

    @Test
    void listedCoreClassesExist() {
        assertThat(CORE_CLASSES).allMatch(projectClasses::contain);
    }

    /** Nested classes of a core class count as core too. */
    private static boolean isCore(JavaClass type) {
        return CORE_CLASSES.contains(outermost(type));
    }
}
