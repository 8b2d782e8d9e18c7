package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;

import com.microsoft.playwright.Locator;
import com.microsoft.playwright.Page;
import com.microsoft.playwright.Route;
import com.microsoft.playwright.options.ColorScheme;
import com.microsoft.playwright.options.RequestOptions;
import com.microsoft.playwright.options.WaitForSelectorState;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.testing.ManualTime;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;
import tools.jackson.databind.node.ObjectNode;

/** The invitation and account pages of a pool that requires API keys. */
class AccountPagesIT extends InBrowser {
    private static final String CONTACT = "asha@example.org";

    @Override
    void populate(InProcessPool empty) throws Exception {
        empty.serve(1);
        empty.run("policy", "set", "anonymous=off", "about.contact=" + CONTACT);
    }

    @Test
    void aLinkIsUsedOnlyBySubmittingANameAndItsSecretStaysOutOfUrls() throws Exception {
        String secret = invite(pool());
        List<String> sent = new CopyOnWriteArrayList<>();
        try (Visitor bela = visitor(360, 740, ColorScheme.DARK)) {
            Page page = bela.page();
            page.onRequest(request ->
                    sent.add(request.url() + request.headers().getOrDefault("referer", "")));
            bela.open("/invite#" + secret + ").");
            page.locator("#signup-name").waitFor();
            assertThat(page.url()).endsWith("/invite");
            page.reload();
            pool().createKey("chen");
            signUp(page, "chen");
            assertThat(page.locator("#signup-error").textContent()).contains("name is taken");
            bela.expectStatus(409);
            bela.assertNoProblems();
            bela.screenshot("invite-phone");

            signUp(page, " Bela Devi ");
            String key = page.locator("#api-key").textContent();
            assertThat(page.locator("h1:visible").textContent()).contains("bela-devi");
            assertThat(page.locator("#base-url").textContent())
                    .isEqualTo("http://" + pool().address() + "/v1");
            bela.assertNoProblems();
            page.getByText("Start chatting").click();
            bela.ask("Hello");
            assertThat(bela.awaitReply().locator(".markdown").textContent()).isNotBlank();
            page.goBack();
            page.getByText(key).waitFor();

            page.reload();
            page.getByText("You are \u2068bela-devi").waitFor();
            assertThat(page.content()).doesNotContain(key);
            assertThat(
                            page.evaluate(
                                            "JSON.stringify([sessionStorage, localStorage, history.state])")
                                    .toString())
                    .doesNotContain(secret);
            assertThat(sent).isNotEmpty().noneMatch(text -> text.contains(secret));

            bela.open("/invite#" + secret);
            page.getByText("has already been used").waitFor();
        }
    }

    @Test
    void linksThatDoNotWorkSayWhy(@TempDir Path folder) throws Exception {
        try (InProcessPool idle = InProcessPool.start(folder, ManualTime.START);
                Visitor dara = visitor(idle, 1000, 760, ColorScheme.LIGHT)) {
            String expired = invite(idle);
            idle.time().jump(Duration.ofDays(8));
            Page page = dara.page();
            dara.setApiKey(idle.createKey("dara", "--role", "operator"));
            dara.open("/operate?people");
            page.getByText("Create an invitation").click();
            String revoked = fragment(page.locator("#invitation-link").textContent());
            page.locator(".invitations").getByText("Revoke").click();
            page.getByText("Yes, I am sure").click();
            page.locator(".invitations").getByText("revoked").waitFor();
            assertThat(page.locator("#invitation-link").count()).isZero();

            assertRefused(dara, expired, "has expired");
            assertRefused(dara, revoked, "was revoked");
            assertRefused(dara, revoked.substring(5), "mistyped or cut short");
            page.locator("header select").selectOption("hi");
            assertRefused(dara, expired, "अवधि समाप्त");
        }
    }

    private static void assertRefused(Visitor visitor, String secret, String message) {
        visitor.open("/invite#" + secret);
        visitor.page().locator("#signup-error").getByText(message).waitFor();
        assertThat(visitor.page().locator("#signup-name").count()).isZero();
    }

    @Test
    void aVisitorLearnsHowToGetInAndSignsUpOnceThePolicyAllows() throws Exception {
        String name = "<img src=x onerror=alert(1)> pool";
        try (Visitor emil = visitor(320, 740, ColorScheme.LIGHT);
                Visitor gita = visitor(1000, 740, ColorScheme.DARK)) {
            Page page = emil.page();
            emil.open("/");
            assertThat(page.locator(".account-required").textContent())
                    .contains("members only", "invitation link", CONTACT);
            emil.assertNoProblems();
            emil.screenshot("closed");
            emil.open("/invite");
            page.getByText("contains no invitation").waitFor();

            gita.setApiKey(pool().createKey("gita", "--role", "operator"));
            gita.open("/operate?settings");
            gita.page().getByLabel("Pool name").pressSequentially(name);
            gita.page().getByLabel("Pool description").fill("<b>Ours</b>");
            gita.page().getByText("Apply 2 changes").click();
            gita.page().locator(".brand").getByText(name).waitFor();
            gita.assertNoProblems();
            gita.screenshot("settings");
            pool().run("policy", "set", "signup.open=on");

            emil.open("/");
            assertThat(page.getByText("Ours").textContent()).contains("<b>Ours</b>");
            page.getByText("Get a free key").click();
            signUp(page, "emil");
            page.locator("#api-key").waitFor();
            page.locator("header").getByText("Account").click();
            page.locator(".keys").getByText("this browser").waitFor();
            assertThat(page.locator("img, b").count()).isZero();
            emil.assertNoProblems();
        } finally {
            pool().run("policy", "set", "signup.open=off");
        }
    }

    @Test
    void theJavaSnippetOfAPoolWithoutTlsShowsHowToAllowItsRepository() throws Exception {
        try (Visitor member = visitor(1000, 800, ColorScheme.LIGHT)) {
            Page page = member.page();
            respond(page, "/v1/installer", "{\"maven_version\":\"1-a\"}");
            respond(page, "/v1/about", "{\"base_url\":\"http://pool.test:7311\"}");
            member.setApiKey(pool().createKey("gradle-user"));
            member.open("/account");

            assertThat(snippet(page, "Java"))
                    .contains(
                            "<mirrorOf>sahkar</mirrorOf><url>http://pool.test:7311/maven</url>",
                            "allowInsecureProtocol = true");
            member.screenshot("account-java");
        }
    }

    private static void respond(Page page, String path, String body) {
        page.route("**" + path, route -> route.fulfill(new Route.FulfillOptions().setBody(body)));
    }

    @Test
    void aMemberCreatesAKeyRunsTheSnippetsAndRevokesIt(@TempDir Path folder) throws Exception {
        try (Visitor hari = visitor(320, 740, ColorScheme.DARK)) {
            Page page = hari.page();
            // Only a coordinator that runs from a distribution has this route.
            respond(page, "/v1/installer", "{\"maven_version\":\"1-a\"}");
            hari.setApiKey(pool().createKey("hari"));
            hari.open("/account");
            page.getByLabel("Purpose").fill("scripts");
            page.getByLabel("Purpose").press("Enter");
            String key = page.locator("#new-key").textContent();

            assertThat(run(key, "sh", "-c", snippet(page, "curl"))).contains("chat.completion");
            Path source = Files.writeString(folder.resolve("Chat.java"), snippet(page, "Java"));
            String java = Path.of(System.getProperty("java.home"), "bin", "java").toString();
            assertThat(
                            run(
                                    key,
                                    java,
                                    "-cp",
                                    Distribution.folder().resolve("lib") + "/*",
                                    source.toString()))
                    .isNotBlank()
                    .doesNotContain("Exception", "error");
            assertThat(Files.readString(source))
                    .contains(pool().address() + "/maven", "<version>1-a<")
                    .doesNotContain("<mirror>");
            assertAgentSettings(hari, key);
            assertThat(snippet(page, "Python")).contains(pool().address() + "/v1");
            Locator tokensToday = page.locator(".figures dd").first();
            page.waitForCondition(() -> tokensToday.textContent().matches("[1-9][\\d,]*"));
            assertThat(page.getByText("Create an invitation").count()).isZero();
            page.locator("header select").selectOption("hi");
            hari.assertNoProblems();
            hari.screenshot("account-phone");
            page.locator("header select").selectOption("en");

            page.getByLabel("Revoke the key \u2068scripts").click();
            page.getByText("Yes, I am sure").click();
            page.locator("#new-key")
                    .waitFor(new Locator.WaitForOptions().setState(WaitForSelectorState.DETACHED));
            assertThat(run(key, "sh", "-c", snippet(page, "curl"))).contains("invalid_api_key");
        }
    }

    private void assertAgentSettings(Visitor member, String key) throws Exception {
        Page page = member.page();
        String list =
                page.request()
                        .get(
                                "http://" + pool().address() + "/v1/models",
                                RequestOptions.create().setHeader("authorization", "Bearer " + key))
                        .text();
        JsonNode models = new ObjectMapper().readTree(list);
        int context = models.at("/data/0/context_length").asInt();
        assertThat(snippet(page, "Claude Code"))
                .contains(pool().address() + "'", "MAX_CONTEXT_TOKENS=" + context);
        assertThat(snippet(page, "opencode"))
                .contains(pool().address() + "/v1", "\"context\": " + context);
        assertThat(snippet(page, "Codex"))
                .contains(pool().address() + "/v1", "model_context_window = " + context);
        member.screenshot("agent-phone");
        page.setViewportSize(1000, 900);
        page.locator("#snippet").scrollIntoViewIfNeeded();
        member.screenshot("agent");
        page.setViewportSize(320, 740);
    }

    /** The machine is mocked: only a pool with TLS has proven owners. */
    @Test
    void aMemberClaimsCreditsAndRestrictsANewKey() throws Exception {
        AtomicLong unclaimed = new AtomicLong(2_500_000);
        try (Visitor ila = visitor(1000, 900, ColorScheme.LIGHT)) {
            Page page = ila.page();
            page.route(
                    "**/v1/account/machines",
                    route ->
                            route.fulfill(
                                    new Route.FulfillOptions()
                                            .setBody(machineList(unclaimed.get()))));
            page.route(
                    "**/v1/account/machines/attic/claim",
                    route -> {
                        unclaimed.set(0);
                        route.fulfill(new Route.FulfillOptions().setBody("{}"));
                    });
            page.route(
                    "**/v1/pool",
                    route ->
                            route.fulfill(
                                    new Route.FulfillOptions()
                                            .setBody(
                                                    route.fetch()
                                                            .text()
                                                            .replace(
                                                                    "\"owners\":{}",
                                                                    "\"owners\":{\"ila\":1}"))));
            ila.setApiKey(pool().createKey("ila"));
            ila.open("/account");
            page.locator("main.page .ticks").getByLabel("ila").check();
            page.getByText("Make a key").click();
            page.locator(".keys").getByText("Only machines of \u2068ila").waitFor();

            Locator claim = page.locator(".own-machines").getByText("Claim");
            assertThat(claim.textContent()).isEqualTo("Claim 2.5 credits");
            claim.scrollIntoViewIfNeeded();
            ila.screenshot("claim");
            assertThat(page.waitForRequest("**/claim", claim::click).method()).isEqualTo("POST");
            page.waitForCondition(() -> claim.count() == 0);
            ila.assertNoProblems();
        }
    }

    private static String machineList(long unclaimedMicros) {
        return "{\"data\":[{\"id\":\"attic\",\"name\":\"Attic\",\"memory_bytes\":1,\"joined_at\":1,\"connected\":true,\"unclaimed_micros\":%s}]}"
                .formatted(unclaimedMicros);
    }

    @Test
    void aPoolWithTlsGivesEachMachineItsOwnInstallCommand(@TempDir Path folder) throws Exception {
        String address = Pool.LOOPBACK + ":" + FreePort.pick(Pool.LOOPBACK);
        String data = folder.resolve("data").toString();
        List<String> init =
                List.of(
                        "coordinator",
                        "init",
                        "--name",
                        "forest",
                        "--listen",
                        address,
                        "--raft-listen",
                        Pool.LOOPBACK + ":" + FreePort.pick(Pool.LOOPBACK),
                        "--data",
                        data);
        try (Node _ = Node.start(new Distribution(folder).command(init), "coordinator", folder);
                Visitor asha = visitor("https://" + address, 1000, 830, ColorScheme.LIGHT);
                Visitor bela = visitor("https://" + address, 1000, 1120, ColorScheme.LIGHT)) {
            asha.setApiKey(setUpPool(folder, address, data));
            asha.open("/operate?people");
            asha.page().getByText("Create an invitation").click();
            String link = asha.page().locator("#invitation-link").textContent();
            asha.page().locator(".invitations tbody tr").first().waitFor();
            asha.assertNoProblems();
            asha.screenshot("invitations");

            bela.page().navigate(link);
            bela.page().getByText("asha\u2069 invited you").waitFor();
            bela.screenshot("invite-form");
            signUp(bela.page(), "bela");
            assertInstallCommands(bela);
        }
    }

    /** Sets the pool's profile and returns the key of a new operator. */
    private static String setUpPool(Path folder, String address, String data) {
        Map<String, String> home = Map.of("HOME", folder.toString());
        String[] describe = {
            "policy",
            "set",
            "about.name=Forest",
            "about.description=Language models on our own computers.",
            "about.contact=" + CONTACT,
            "-c",
            address,
            "--data",
            data
        };
        await("the pool to accept settings")
                .until(() -> InProcessCli.run(home, describe).exitCode() == 0);
        String[] createKey = {
            "keys",
            "create",
            "--account",
            "asha",
            "--role",
            "operator",
            "-c",
            address,
            "--data",
            data
        };
        return Pool.succeeded(InProcessCli.run(home, createKey)).strip();
    }

    private static void assertInstallCommands(Visitor member) throws Exception {
        Page page = member.page();
        Locator command = page.locator("#install-command");
        String first = command.textContent();
        assertThat(first).contains("sahkar-join-", "/install.sh").doesNotContain("{token}");
        member.assertNoProblems();
        member.screenshot("invite");
        page.getByLabel("Memory to lend").selectOption("8");
        page.waitForCondition(() -> command.textContent().equals(first + " --memory 8G"));
        page.locator(".toggle-group").getByText("Windows").click();
        command.getByText("-Memory 8G").waitFor();
        assertThat(command.textContent()).contains("sahkar-join-", "/install.ps1");

        page.getByText("that I already run").click();
        command.getByText("-Engine 'http://localhost:11434'").waitFor();
        assertThat(command.textContent()).doesNotContain("-Memory");
        member.assertNoProblems();
        member.screenshot("invite-engine");
        page.getByLabel("Its address").fill("localhost'; echo '");
        page.getByText("Enter an address such as").waitFor();
        assertThat(command.count()).isZero();

        page.setViewportSize(1000, 1280);
        member.open("/account");
        page.locator("#snippet").waitFor();
        page.getByText("You are not lending a computer yet").waitFor();
        member.assertNoProblems();
        member.screenshot("account");

        page.setViewportSize(1000, 760);
        member.open("/join");
        page.getByText("Get an install command").click();
        assertThat(command.textContent()).contains("sahkar-join-").isNotEqualTo(first);
        member.screenshot("join");
    }

    private static String snippet(Page page, String language) {
        page.locator(".toggle-group").getByText(language).click();
        page.locator(".codebar").getByText(language).waitFor();
        page.waitForCondition(() -> !page.locator("#snippet").textContent().contains("VERSION"));
        return page.locator("#snippet").textContent();
    }

    private static String run(String key, String... command) throws Exception {
        ProcessBuilder builder = new ProcessBuilder(command).redirectErrorStream(true);
        builder.environment().put("SAHKAR_API_KEY", key);
        Process process = builder.start();
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        assertThat(process.waitFor()).as(output).isZero();
        return output;
    }

    @Test
    void aChatKeepsItsModelAndEachAnswerNamesIt() throws Exception {
        AtomicBoolean paused = new AtomicBoolean();
        String key = pool().createKey("jaya");
        try (Visitor desktop = visitor(1000, 700, ColorScheme.LIGHT);
                Visitor phone = visitor(360, 740, ColorScheme.DARK)) {
            for (Visitor jaya : List.of(desktop, phone)) {
                String screen = jaya.equals(phone) ? "-phone" : "";
                Page page = jaya.page();
                paused.set(false);
                page.route(
                        "**/v1/models",
                        route ->
                                route.fulfill(
                                        new Route.FulfillOptions()
                                                .setBody(
                                                        modelsWithDefault(
                                                                route.fetch().text(),
                                                                paused.get()))));
                jaya.setApiKey(key);
                jaya.open("/");
                Locator picker = page.locator(".model-picker select");
                String model = picker.locator("option").last().getAttribute("value");
                picker.selectOption(model);
                jaya.ask("What is a worker?");
                assertThat(jaya.awaitReply().locator(".answered-by").textContent())
                        .isEqualToIgnoringCase(model);

                paused.set(true);
                page.reload();
                page.locator(".outage").getByText("cannot answer now").waitFor();
                assertThat(picker.inputValue()).isEqualTo(model);
                assertThat(picker.locator("option:checked").textContent()).contains("unavailable");
                page.locator(".composer textarea").fill("And a coordinator?");
                assertThat(page.locator(".composer button.primary").isDisabled()).isTrue();
                jaya.screenshot("chat-unavailable" + screen);
                jaya.assertNoProblems();
            }
        }
    }

    /** Adds a second model, which the chat would prefer. */
    private static String modelsWithDefault(String json, boolean paused) {
        JsonNode list = new ObjectMapper().readTree(json);
        ObjectNode model = (ObjectNode) list.at("/data/0");
        list.withArrayProperty("data").add(model.deepCopy().put("id", "default"));
        if (paused) {
            model.put("state", "unavailable").put("explanation", "No machine holds layers 0 to 5.");
        }
        return list.toString();
    }
}
