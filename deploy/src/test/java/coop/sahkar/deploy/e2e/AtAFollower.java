package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.microsoft.playwright.Locator;
import com.microsoft.playwright.Page;
import com.microsoft.playwright.options.AriaRole;
import com.microsoft.playwright.options.ColorScheme;
import coop.sahkar.base.datafolder.CaBootstrap;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.coordinator.gateway.Gateway;
import coop.sahkar.coordinator.gateway.core.DownloadSource;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.state.command.ReplicatedLog;
import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.model.gguf.ProgressListener;
import coop.sahkar.model.store.publish.PublishOptions;
import coop.sahkar.model.store.publish.Publisher;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.tls.Joining;
import coop.sahkar.proto.tls.NodeFolder;
import coop.sahkar.testing.SystemStage;
import coop.sahkar.testing.TestDefaults;
import coop.sahkar.worker.agent.WorkerNode;
import coop.sahkar.worker.agent.config.Machine;
import coop.sahkar.worker.agent.config.WorkerListener;
import coop.sahkar.worker.agent.config.WorkerOptions;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.io.TempDir;

/**
 * Base class of browser tests in a pool with TLS and three coordinators. Every page comes from a
 * follower.
 */
@SystemStage
@UsesBrowser
abstract class AtAFollower {
    static final int PHONE_WIDTH = 360;
    static final int PHONE_HEIGHT = 640;
    static final int DESKTOP_WIDTH = 1100;
    static final int DESKTOP_HEIGHT = 800;
    static final long LENT_BYTES = 1L << 30;

    @TempDir Path scratch = Path.of("");
    private final List<AutoCloseable> resources = new ArrayList<>();
    final List<EmbeddedCoordinator> coordinators = new ArrayList<>();
    private final List<CoordinatorOptions> started = new ArrayList<>();
    private Chromium chromium;
    private String origin = "";
    Visitor operator;

    @BeforeEach
    void startPool() throws Exception {
        chromium = closeLater(Chromium.start());
        CoordinatorOptions first = EmbeddedCoordinator.options(scratch, "c1");
        CaBootstrap.create(
                first.dataDirectory(),
                "forest",
                "c1",
                List.of(Pool.LOOPBACK),
                TestDefaults.TIME.unixMillis());
        Coordinator founder = start(first, 0);
        await().until(() -> !founder.pool().state().cluster().gateways().isEmpty());
        for (String id : List.of("c2", "c3")) {
            CoordinatorOptions options =
                    EmbeddedCoordinator.options(scratch, id)
                            .withRaft(Pool.LOOPBACK, FreePort.pick());
            JoinToken token = JoinToken.parse(run("identity", "token", "--role", "coordinator"));
            new Joining(NodeFolder.in(options.dataDirectory()), TestDefaults.TIME)
                    .join(token, id, List.of(Pool.LOOPBACK));
            start(options.withJoinAddress(coordinators.getFirst().address()), FreePort.pick());
        }
        assertThat(((ReplicatedLog) founder.pool()).leaderId()).isIn("c1", "c2");
        origin = "https://" + coordinators.getLast().address();
        run("policy", "set", "tiers.slow.requests_per_minute=1", "pool.audit_interval_millis=2000");
        operator = visitor(DESKTOP_WIDTH, DESKTOP_HEIGHT);
        operator.setApiKey(run("keys", "create", "--account", "asha", "--role", "operator"));
    }

    @AfterEach
    void stopPool() throws Exception {
        for (AutoCloseable resource : resources.reversed()) {
            resource.close();
        }
    }

    final void publish() throws Exception {
        PublishOptions options =
                PublishOptions.local(List.of(coordinators.getFirst().address()), TestDefaults.TIME)
                        .withTransport(coordinators.getFirst().coordinator().transport());
        closeLater(Publisher.publish(Distribution.bundledModel(), options, ProgressListener.NONE));
    }

    static void signUp(Visitor visitor, String path, String name) {
        visitor.open(path);
        InBrowser.signUp(visitor.page(), name);
        visitor.page().getByText("Welcome, \u2068" + name).waitFor();
    }

    /** An open page keeps polling, and would log the refusals during a block or a lockdown. */
    static void leave(Visitor visitor) {
        visitor.page().navigate("about:blank");
    }

    static void click(Locator scope, String button) {
        scope.getByRole(AriaRole.BUTTON, new Locator.GetByRoleOptions().setName(button)).click();
    }

    static void confirm(Page page) {
        page.getByText("Yes, I am sure").click();
    }

    /** Checks the page, and saves it at the size of a desktop and of a phone. */
    static void review(Visitor visitor, String name) throws IOException {
        Page page = visitor.page();
        var size = page.viewportSize();
        page.setViewportSize(DESKTOP_WIDTH, DESKTOP_HEIGHT);
        visitor.screenshot("open-pool/%s-desktop".formatted(name));
        page.setViewportSize(PHONE_WIDTH, PHONE_HEIGHT);
        page.evaluate("scrollTo(0, 0)"); // or the sticky header covers the middle of the picture
        page.screenshot(
                new Page.ScreenshotOptions()
                        .setFullPage(true)
                        .setPath(Path.of("target/pages/open-pool", name + "-phone.png")));
        visitor.assertNoProblems();
        page.setViewportSize(size.width, size.height);
    }

    /** Starts a worker with the join token of the install command on the donor's page. */
    final WorkerNode startWorker(Visitor donor, String name, long memoryBytes) throws Exception {
        String command = donor.page().locator("#install-command").textContent();
        WorkerOptions options =
                WorkerOptions.builder(
                                scratch.resolve(name),
                                coordinators.stream().map(EmbeddedCoordinator::address).toList(),
                                Machine.read())
                        .name(name)
                        .joinToken(JoinToken.parse(PublicPool.find("sahkar-join-[\\w-]+", command)))
                        .address(Pool.LOOPBACK, 0, Pool.LOOPBACK)
                        .home(Distribution.folder())
                        .threads(1)
                        .memoryBytes(memoryBytes)
                        .decodeBytesPerSecond(Pool.WORKER_SPEED)
                        .build();
        WorkerNode worker =
                closeLater(WorkerNode.start(options, WorkerListener.NONE, TestDefaults.TIME));
        resources.add(worker::abortDrain);
        return worker;
    }

    /** Restarts the coordinator that serves the pages, at its address. */
    final void restartFollower() {
        EmbeddedCoordinator follower = coordinators.removeLast();
        int port = follower.gateway().port();
        resources.removeAll(List.of(follower.gateway(), follower.coordinator()));
        follower.gateway().close();
        follower.coordinator().close();
        start(started.getLast(), port);
    }

    private Coordinator start(CoordinatorOptions options, int port) {
        started.add(options);
        Coordinator coordinator = closeLater(Coordinator.start(options, TestDefaults.TIME));
        // Without downloads, the pages have no install command. The test downloads nothing.
        DownloadSource downloads =
                new DownloadSource(
                        Distribution.folder(),
                        scratch,
                        scratch.resolve("downloads"),
                        "1",
                        Optional.empty());
        Gateway gateway =
                closeLater(
                        Gateway.start(
                                coordinator,
                                GatewayOptions.defaults()
                                        .withAddress(Pool.LOOPBACK, port)
                                        .withDownloads(downloads)));
        String address = Pool.LOOPBACK + ":" + gateway.port();
        coordinator.announce(address);
        coordinators.add(new EmbeddedCoordinator(coordinator, gateway, address));
        return coordinator;
    }

    final Visitor visitor(int width, int height) {
        return visitor(origin, width, height);
    }

    final Visitor visitor(String origin, int width, int height) {
        return closeLater(
                new Visitor(chromium.browser(), origin, width, height, ColorScheme.LIGHT));
    }

    final String run(String... command) {
        String[] arguments =
                Stream.concat(
                                Stream.of(command),
                                Stream.of(
                                        "-c",
                                        coordinators.getFirst().address(),
                                        "--data",
                                        scratch.resolve("c1").toString()))
                        .toArray(String[]::new);
        return Pool.succeeded(InProcessCli.run(Map.of("HOME", scratch.toString()), arguments))
                .strip();
    }

    private <T extends AutoCloseable> T closeLater(T resource) {
        resources.add(resource);
        return resource;
    }
}
