package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.microsoft.playwright.Locator;
import com.microsoft.playwright.Page;
import com.microsoft.playwright.options.AriaRole;
import com.microsoft.playwright.options.BoundingBox;
import com.microsoft.playwright.options.ColorScheme;
import coop.sahkar.base.datafolder.CaBootstrap;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.CoordinatorOptions;
import coop.sahkar.coordinator.gateway.Gateway;
import coop.sahkar.coordinator.gateway.core.DownloadSource;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.routing.RouteQuery;
import coop.sahkar.coordinator.routing.RouteResult;
import coop.sahkar.coordinator.state.FeatureLevel;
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
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * The first week of an open pool, in browsers. The pool has TLS and three coordinators, and every
 * page comes from a follower.
 */
@SystemStage
@UsesBrowser
class OpenPoolPagesIT {
    private static final int PHONE_WIDTH = 360;
    private static final int PHONE_HEIGHT = 640;
    private static final int DESKTOP_WIDTH = 1100;
    private static final int DESKTOP_HEIGHT = 800;
    private static final String DESCRIPTION = "Free models for the \"Banyan\" forum & its friends";
    private static final String TERMS = "No spam, and nothing unlawful.";

    @TempDir private Path scratch = Path.of("");
    private final List<AutoCloseable> resources = new ArrayList<>();
    private final List<EmbeddedCoordinator> coordinators = new ArrayList<>();
    private Chromium chromium;
    private String origin = "";
    private Visitor operator;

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
        Coordinator founder = start(first);
        await().until(() -> founder.pool().state().cluster().level() == FeatureLevel.SUPPORTED);
        for (String id : List.of("c2", "c3")) {
            CoordinatorOptions options = EmbeddedCoordinator.options(scratch, id);
            JoinToken token = JoinToken.parse(run("identity", "token", "--role", "coordinator"));
            new Joining(NodeFolder.in(options.dataDirectory()), TestDefaults.TIME)
                    .join(token, id, List.of(Pool.LOOPBACK));
            start(options.withJoinAddress(coordinators.getFirst().address()));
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

    @Test
    void everyChoreOfTheFirstWeekTakesOnePage() throws Exception {
        Visitor uma = visitor(PHONE_WIDTH, PHONE_HEIGHT);
        Visitor lina = visitor(DESKTOP_WIDTH, DESKTOP_HEIGHT);
        open(uma);
        String recoveryCode = getAKey(uma);
        lend(lina);
        Visitor hog = visitor(PHONE_WIDTH, PHONE_HEIGHT);
        slowAHog(hog);
        ban(hog);
        announce(lina);
        report(uma);
        recover(uma, recoveryCode);
        admit(lina);
        endARaid(hog, lina);
        delete(uma);
        readTheRecord();
    }

    private void open(Visitor visitor) throws Exception {
        Page page = operator.page();
        operator.open("/operate?settings");
        page.getByLabel("Pool name").fill("Banyan");
        page.getByLabel("Pool description").fill(DESCRIPTION);
        page.getByLabel("Operator’s contact").fill("asha@example.org, https://example.org/forum.");
        page.getByLabel("Terms, shown at sign-up").fill(TERMS);
        page.getByText("Apply 4 changes").click();
        page.locator(".brand").getByText("Banyan").waitFor();
        click(page.locator("main"), "Open the pool");
        review(operator, "open");
        confirm(page);
        page.getByText("Anyone can sign up.").waitFor();

        PublishOptions options =
                PublishOptions.local(List.of(coordinators.getFirst().address()), TestDefaults.TIME)
                        .withTransport(coordinators.getFirst().coordinator().transport());
        closeLater(Publisher.publish(Distribution.bundledModel(), options, ProgressListener.NONE));
        visitor.open("/");
        Locator outage = visitor.page().locator(".outage");
        outage.getByText("none is online").waitFor();
        assertThat(outage.textContent()).as("commands").doesNotContain("sahkar invite");

        operator.open("/join");
        operator.page().getByText("Get an install command").click();
        startWorker(operator, "asha-pc");
        await().until(() -> coordinators.getLast().coordinator().models().getFirst().getReady());
    }

    private String getAKey(Visitor uma) throws Exception {
        Page page = uma.page();
        uma.open("/");
        page.getByText("Machines online").waitFor();
        assertThat(page.locator("meta[property='og:description']").getAttribute("content"))
                .isEqualTo(DESCRIPTION);
        assertThat(page.locator("meta[property='og:title']").getAttribute("content"))
                .isEqualTo("Banyan");
        assertThat(
                        page.locator(".open-pool .muted a")
                                .evaluateAll("links => links.map(a => a.href)"))
                .isEqualTo(List.of("mailto:asha@example.org", "https://example.org/forum"));
        assertWarningAboveTheFold(page);
        review(uma, "front");
        uma.ask("What is a worker?");
        uma.awaitReply().getByText("Only members’ machines").waitFor();
        assertWarningAboveTheFold(page);

        click(page.locator(".sidebar"), "New chat");
        page.getByText("Get a free key").click();
        page.getByText(TERMS).waitFor();
        assertWarningAboveTheFold(page);
        review(uma, "sign-up");
        InBrowser.signUp(page, "uma");
        String code = page.locator("#recovery-code").textContent();
        review(uma, "signed-up");

        uma.open("/together?record");
        page.getByText("Only members can read the record").waitFor();
        InBrowser.selectTab(page, "Members");
        page.getByText("Names are shown to members")
                .or(page.getByText("Nobody has computed"))
                .waitFor();
        review(uma, "guest-together");
        uma.open("/account");
        page.getByText("Tokens today (limit: ").waitFor();
        click(page.locator("main"), "Codex");
        page.getByText("Create a key for agents").click();
        page.locator(".keys").getByText("Only machines of \u2068members").waitFor();
        assertThat(page.locator("#snippet").textContent()).contains("SAHKAR_AGENT_KEY");
        review(uma, "guest-account");
        leave(uma);
        return code;
    }

    private void lend(Visitor lina) throws Exception {
        Page page = lina.page();
        lina.open("/");
        page.getByText("Lend your GPU").click();
        page.getByText("Create an account").click();
        InBrowser.signUp(page, "lina");
        startWorker(lina, "lina-pc");
        lina.open("/account");
        page.locator(".own-machines").getByText("online").waitFor();
        page.locator(".own-machines small")
                .getByText(Pattern.compile("^It (is|serves) "))
                .waitFor();
        page.getByText("at least 1× as often").waitFor();
        page.locator(".own-machines").scrollIntoViewIfNeeded();
        lina.screenshot("open-donor");
        leave(lina);
    }

    private void slowAHog(Visitor hog) throws Exception {
        signUp(hog, "/invite", "hog");
        Page page = operator.page();
        operator.open("/operate?people");
        page.getByLabel("Find a person").fill("hog");
        page.waitForCondition(() -> page.locator(".people tbody tr").count() == 1);
        click(person("hog"), "Change tier");
        person("hog").locator("select").selectOption("slow");
        confirm(page);
        person("hog").getByText("\u2068slow").waitFor();
        hog.open("/account");
        hog.page().getByText("Requests this minute (limit: 1)").waitFor();
        leave(hog);
    }

    private void ban(Visitor hog) throws Exception {
        Page page = operator.page();
        page.getByLabel("Find a person").clear();
        person("uma").waitFor();
        click(person("hog"), "Suspend");
        page.getByLabel("Reason, for the public record").fill("Scripted spam");
        page.getByLabel("Block their sign-up network").selectOption("86400");
        review(operator, "suspend");
        confirm(page);
        person("hog").getByText("Scripted spam").waitFor();
        review(operator, "people");

        hog.open("/account");
        hog.page().locator(".suspension").getByText("Scripted spam").waitFor();
        review(hog, "suspended");
        hog.open("/invite");
        InBrowser.signUp(hog.page(), "hog2");
        hog.page().getByText("blocked your network").waitFor();
        hog.expectStatus(403);

        // All these browsers share one address.
        InBrowser.selectTab(page, "Moderation");
        click(page.locator(".blocks"), "Unblock");
        confirm(page);
        page.waitForCondition(() -> page.locator(".blocks").count() == 0);
    }

    private void announce(Visitor donor) {
        Page page = operator.page();
        page.getByLabel("Text for users and donors").fill("Maintenance on <b>Sunday</b>");
        page.getByText("Show the notice").click();
        page.locator(".notices").waitFor();
        donor.open("/pool");
        donor.page().locator(".notices").getByText("Maintenance on <b>Sunday</b>").waitFor();
    }

    private void report(Visitor uma) throws Exception {
        Page page = uma.page();
        uma.open("/");
        page.locator(".served-by summary").click();
        page.getByLabel("Only machines of these accounts").fill("lina");
        page.locator(".served-by summary").click();
        awaitEndOfProbation();
        uma.ask("What is a pool?");
        Locator reply = uma.awaitReply();
        reply.getByText("A guest’s machine took part").waitFor();
        click(reply, "Report");
        review(uma, "report");
        click(reply, "Spam");
        reply.getByText("Reported.").waitFor();

        operator.open("/operate?moderation");
        Locator donor = operator.page().locator(".reports tbody tr");
        assertThat(donor.textContent()).contains("lina", "guest", "Spam: 1");
        review(operator, "moderation");
    }

    private void awaitEndOfProbation() {
        Coordinator follower = coordinators.getLast().coordinator();
        RouteQuery query =
                RouteQuery.newSession(follower.models().getFirst().getModelId(), 8)
                        .withServedBy(List.of("lina"));
        await().until(() -> follower.routes().select(query) instanceof RouteResult.Found);
    }

    private void recover(Visitor uma, String code) throws Exception {
        Page page = uma.page();
        page.evaluate("localStorage.clear()");
        uma.open("/account");
        click(page.locator("#content"), "Sign in");
        page.locator(".key-prompt input").fill(code);
        page.locator(".key-prompt input").press("Enter");
        assertThat(page.locator(".key-prompt #recovery-code").textContent())
                .startsWith("sahkar-guest-")
                .isNotEqualTo(code);
        page.getByText("You are \u2068uma\u2069.").waitFor();
        review(uma, "recovered");
        page.getByText("I have saved it").click();
        leave(uma);
    }

    private void admit(Visitor lina) throws Exception {
        operator.open("/operate?people");
        click(person("lina"), "Admit");
        confirm(operator.page());
        person("lina").locator(".state").getByText("member").waitFor();
        lina.open("/together?members");
        lina.page().locator("#voters").getByText("lina").waitFor();
        lina.assertNoProblems();
    }

    private void endARaid(Visitor raider, Visitor member) throws Exception {
        Page page = operator.page();
        page.getByLabel("They join as").selectOption("guest");
        page.getByLabel("Number of people").fill("50");
        page.getByText("Create an invitation").click();
        page.getByText("You can post this link in public").waitFor();
        String link =
                "/invite#" + InBrowser.fragment(page.locator("#invitation-link").textContent());
        signUp(raider, link, "raider1");
        signUp(raider, link, "raider2");
        leave(raider);

        InBrowser.selectTab(page, "Moderation");
        click(page.locator("#content"), "Start a lockdown");
        page.getByLabel("Suspend guests who joined").selectOption("3600");
        page.locator("[aria-labelledby=lockdown]").getByLabel("Reason").fill("A raid");
        confirm(page);
        page.getByText("The lockdown is on.").waitFor();
        review(operator, "lockdown");
        raider.open("/");
        raider.page().locator(".suspension").waitFor();
        raider.page().evaluate("localStorage.clear()");
        raider.open("/");
        raider.page().getByText("This pool is in lockdown").waitFor();
        review(raider, "lockdown-visitor");
        member.open("/");
        member.ask("Still there?");
        member.awaitReply().getByText("Only members’ machines").waitFor();
        assertThat(member.page().locator(".public-warning").count()).isZero();

        InBrowser.selectTab(page, "People");
        click(person("raider1"), "inv-");
        click(page.locator(".whole-invitation"), "Delete");
        review(operator, "invitation");
        confirm(page);
        page.getByText("No account matches.").waitFor();
        InBrowser.selectTab(page, "Moderation");
        click(page.locator("#content"), "End the lockdown");
        confirm(page);
        page.getByText("Start a lockdown").waitFor();
    }

    private void delete(Visitor uma) throws Exception {
        uma.open("/account");
        click(uma.page().locator("#content"), "Delete my account");
        confirm(uma.page());
        uma.page().getByText("You are not signed in.").waitFor();
        operator.open("/operate?people");
        person("asha").waitFor();
        assertThat(operator.page().locator(".people tbody th bdi").allTextContents())
                .containsExactly("hog", "lina", "asha");
    }

    private void readTheRecord() throws Exception {
        operator.open("/together?record");
        Locator record = operator.page().locator(".record");
        record.getByText("The lockdown ended.").waitFor();
        assertThat(record.textContent())
                .contains("Accounts deleted", "A lockdown started", "Accounts admitted")
                .doesNotContain("uma", "raider", "{");
        review(operator, "record");
    }

    private static void signUp(Visitor visitor, String path, String name) {
        visitor.open(path);
        InBrowser.signUp(visitor.page(), name);
        visitor.page().getByText("Welcome, \u2068" + name).waitFor();
    }

    /** An open page keeps polling, and would log the refusals during a block or a lockdown. */
    private static void leave(Visitor visitor) {
        visitor.page().navigate("about:blank");
    }

    private Locator person(String name) {
        return operator.page()
                .locator(".people tbody tr")
                .filter(
                        new Locator.FilterOptions()
                                .setHas(
                                        operator.page()
                                                .locator("th bdi:text-is('%s')".formatted(name))));
    }

    private static void click(Locator scope, String button) {
        scope.getByRole(AriaRole.BUTTON, new Locator.GetByRoleOptions().setName(button)).click();
    }

    private static void confirm(Page page) {
        page.getByText("Yes, I am sure").click();
    }

    private static void assertWarningAboveTheFold(Page page) {
        BoundingBox box = page.locator(".public-warning:visible").boundingBox();
        assertThat(box.y).isBetween(0.0, PHONE_HEIGHT - box.height);
    }

    /** Checks the page, and saves it at the size of a desktop and of a phone. */
    private static void review(Visitor visitor, String name) throws IOException {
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
    private void startWorker(Visitor donor, String name) throws Exception {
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
                        .memoryBytes(1L << 30)
                        .decodeBytesPerSecond(Pool.WORKER_SPEED)
                        .build();
        resources.add(
                closeLater(WorkerNode.start(options, WorkerListener.NONE, TestDefaults.TIME))
                        ::abortDrain);
    }

    private Coordinator start(CoordinatorOptions options) {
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
                                        .withAddress(Pool.LOOPBACK, 0)
                                        .withDownloads(downloads)));
        String address = Pool.LOOPBACK + ":" + gateway.port();
        coordinator.announce(address);
        coordinators.add(new EmbeddedCoordinator(coordinator, gateway, address));
        return coordinator;
    }

    private Visitor visitor(int width, int height) {
        return closeLater(
                new Visitor(chromium.browser(), origin, width, height, ColorScheme.LIGHT));
    }

    private String run(String... command) {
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
