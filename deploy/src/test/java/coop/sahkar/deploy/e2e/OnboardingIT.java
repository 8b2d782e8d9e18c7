package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.microsoft.playwright.Page;
import com.microsoft.playwright.options.ColorScheme;
import coop.sahkar.deploy.e2e.TestInternet.Machine;
import coop.sahkar.deploy.server.demo.Distribution;
import coop.sahkar.testing.Pebble;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyStore;
import java.security.cert.CertificateFactory;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/**
 * From an empty server to a member's first response. The server admits only port 443, everybody
 * else is behind NAT, and the only trusted root is Pebble's. All nodes run with their default
 * timeouts and JVM options.
 */
@SystemStage
class OnboardingIT {
    private static final String POOL = "pool.test";
    private static final String ORIGIN = "https://" + POOL;
    private static final String QUESTION = "What is the capital of France?";
    private static final String LINK = "https://\\S+/invite#[\\w.-]+";
    private static final String SERVING = "Serving \\S+ layers (.+)\\n";
    private static final Path JAVA_HOME = Path.of(System.getProperty("java.home"));

    /** Enough for half of SmolLM2-135M in Q8_0, but not for all of it. */
    private static final String DONOR_MEMORY = "215M";

    private static final long MAX_INSTALLER_BYTES = 100_000_000;
    private static final int CURL_TIMED_OUT = 28;

    /** Runs the line $2 without root and without Java; $1 is the home of the test's JDK. */
    private static final String AS_DONOR =
            """
            chown nobody "$HOME"
            for jdk in "$1" /usr/lib/jvm /usr/local/lib/jvm /opt/java /opt/jdk*; do
                if [ -d "$jdk" ]; then mount -t tmpfs tmpfs "$jdk"; fi
            done
            mount --bind "$HOME" /home
            mount -t tmpfs tmpfs /tmp
            cd /home
            exec setpriv --reuid nobody --regid nogroup --clear-groups \\
                env HOME=/home PATH=/usr/bin:/bin sh -c "$2"
            """;

    @TempDir private Path scratch = Path.of("");

    private interface Story {
        void run(TestInternet internet) throws Exception;
    }

    /** What a person does in the browser after signing up. */
    private interface Visit<T> {
        T apply(Visitor visitor) throws Exception;
    }

    /** A pasted install command, with the time and the machine's traffic counter at its start. */
    private record Donor(Machine machine, Node shell, long startNanos, long startBytes) {
        boolean servesOrExited() {
            return !shell.alive() || Pattern.compile(SERVING).matcher(shell.output()).find();
        }
    }

    private record ApiAccess(String baseUrl, String key) {}

    @Test
    void twoCommandsAndOneLinkEachGiveAMemberAResponse() throws Exception {
        Path model = RealModel.orSkip("founding and joining a public pool");
        assumeTrue(
                Pebble.isInstalled() && Chromium.findExecutable("certutil").isPresent(),
                "founding and joining a public pool, which needs pebble, openssl and certutil");
        inNamespaces(internet -> foundAndJoin(internet, model.toAbsolutePath()));
    }

    @Test
    void aPoolWithoutADomainServesAModelThatIsPublishedFromBehindNat() throws Exception {
        inNamespaces(internet -> {
            Machine server = internet.addServer("server", "unused.test", 443);
            Machine asha = internet.addHome("asha");
            Machine bela = internet.addHome("bela");
            Node service =
                    server.start(
                            "JOURNAL_STREAM=8:1",
                            "JAVA_HOME=" + JAVA_HOME,
                            Distribution.launcher(),
                            "coordinator",
                            "init",
                            "--public",
                            TestInternet.FIRST_PUBLIC_ADDRESS);
            awaitOutput(service, "sahkar invite --role operator");
            assertThat(service.output()).as("what systemd would log").doesNotContain("/invite#");

            asha.succeed("join", link(server, "--role=operator"), "--name", "asha");
            Node publisher = asha.sahkar("publish", Distribution.bundledModel());
            bela.succeed("join", link(asha, "--role=member"), "--name", "bela");
            Node worker = bela.sahkar("worker", "--threads", "1", "--speed", "1000000000");
            awaitOutput(worker, SERVING);
            assertThat(TestInternet.awaitExit(publisher)).as(publisher::output).isZero();
            assertThat(bela.succeed("complete", "--max-tokens", "4", "A worker")).isNotBlank();
            checkRefusalWithoutKey(internet.addHome("chen"), server);
        });
    }

    private static void checkRefusalWithoutKey(Machine stranger, Machine server)
            throws IOException {
        Path ca;
        try (Stream<Path> files = Files.walk(server.home())) {
            ca = files.filter(file -> file.endsWith("tls/ca.pem")).findFirst().orElseThrow();
        }
        String pool = TestInternet.FIRST_PUBLIC_ADDRESS + ":443";
        Node refused = stranger.sahkar("complete", "-c", pool, "--ca", ca, "A worker");
        assertThat(TestInternet.awaitExit(refused)).as(refused::output).isNotZero();
        assertThat(refused.output()).contains("SAHKAR_API_KEY", "sahkar join LINK");
    }

    private static String link(Machine machine, String role) throws IOException {
        Node invite = machine.sahkar("invite", role);
        assertThat(TestInternet.awaitExit(invite)).as(invite::output).isZero();
        return awaitOutput(invite, LINK).group();
    }

    private void inNamespaces(Story story) throws Exception {
        try (TestInternet internet = TestInternet.createOrSkip(scratch)) {
            try {
                story.run(internet);
            } catch (Exception | AssertionError e) {
                System.out.println(internet.transcript());
                throw e;
            }
        }
    }

    private void foundAndJoin(TestInternet internet, Path model) throws Exception {
        Machine server = internet.addServer("server", POOL, 443);
        Machine asha = internet.addHome("asha");
        Machine bela = internet.addHome("bela");
        Machine chen = internet.addHome("chen");
        Machine dara = internet.addHome("dara");
        Path roots = internet.trustedRoots();
        Path caCertificate = internet.addAcmeCa();

        Node coordinator =
                server.sahkar(
                        "coordinator",
                        "init",
                        "--public",
                        POOL,
                        "--acme-directory",
                        TestInternet.ACME_DIRECTORY,
                        "--acme-ca",
                        caCertificate);
        String founderLink = awaitOutput(coordinator, LINK).group();
        Node publisher = server.sahkar("publish", model);
        awaitOutput(coordinator, "new certificate for " + POOL);
        awaitOutput(coordinator, "Port 80 redirects");
        assertThat(TestInternet.awaitExit(dara.start("curl", "-sSm1", "http://" + POOL)))
                .as("the firewall drops connections to other ports")
                .isEqualTo(CURL_TIMED_OUT);

        List<String> links = signUp(asha, roots, founderLink, visitor -> invite(visitor, 3));
        String belasLine = signUp(bela, roots, links.get(0), OnboardingIT::installCommand);
        String chensLine = signUp(chen, roots, links.get(1), OnboardingIT::installCommand);
        List<Donor> donors = List.of(paste(bela, belasLine), paste(chen, chensLine));
        awaitServing(donors);
        assertThat(donors.stream().map(donor -> awaitOutput(donor.shell(), SERVING).group(1)))
                .as("the model is split between the donors")
                .doesNotHaveDuplicates();
        assertThat(TestInternet.awaitExit(publisher)).as(publisher::output).isZero();

        ApiAccess access = signUp(dara, roots, links.get(2), OnboardingIT::chat);
        assertThat(access.baseUrl()).isEqualTo(ORIGIN + "/v1");
        assertThat(askWithSdk(dara, roots, access)).contains("Paris");
    }

    /** Opens a link in a browser on the person's machine, and signs up with the machine's name. */
    private <T> T signUp(Machine machine, Path roots, String link, Visit<T> visit)
            throws Exception {
        Path browserHome = scratch.resolve(machine.name() + "-browser");
        String database = "sql:" + Files.createDirectories(browserHome.resolve(".pki/nssdb"));
        machine.run("certutil", "-d", database, "-N", "--empty-password");
        machine.run("certutil", "-d", database, "-A", "-n", "pebble", "-t", "C,,", "-i", roots);
        try (Chromium chromium =
                        Chromium.start(
                                machine.launcherOf(
                                        "HOME=" + browserHome, Chromium.executableOrSkip()));
                Visitor visitor =
                        new Visitor(chromium.browser(), ORIGIN, 1000, 800, ColorScheme.LIGHT)) {
            Page page = visitor.page();
            assertThat(page.navigate(link).securityDetails().issuer).startsWith("Pebble");
            page.locator("#signup-name").fill(machine.name());
            page.locator("#signup-submit").click();
            page.locator("#api-key").waitFor();
            T result = visit.apply(visitor);
            visitor.assertNoProblems();
            return result;
        }
    }

    private static List<String> invite(Visitor founder, int people) {
        List<String> links = new ArrayList<>();
        for (int i = 0; i < people; i++) {
            founder.open("/operate?people");
            founder.page().getByText("Create an invitation").click();
            links.add(founder.page().locator("#invitation-link").textContent());
        }
        founder.page().locator(".invitations tbody tr").nth(people).waitFor();
        screenshot(founder, "public-invitations", 960);
        return links;
    }

    private static String installCommand(Visitor donor) {
        String command = donor.page().locator("#install-command").textContent();
        screenshot(donor, "public-invite", 1040);
        return command;
    }

    private static void screenshot(Visitor visitor, String name, int height) {
        visitor.page().setViewportSize(1000, height);
        visitor.screenshot(name);
    }

    private static Donor paste(Machine machine, String line) throws IOException {
        assertThat(machine.home()).isEmptyDirectory();
        long startBytes = machine.receivedBytes();
        String withMemory = line + " --memory " + DONOR_MEMORY;
        Node shell = machine.start("sh", "-ec", AS_DONOR, "sh", JAVA_HOME, withMemory);
        return new Donor(machine, shell, System.nanoTime(), startBytes);
    }

    /** Checks each donor as soon as it serves, so that neither one's figures include a wait. */
    private static void awaitServing(List<Donor> donors) throws IOException {
        List<Donor> pending = new ArrayList<>(donors);
        while (!pending.isEmpty()) {
            Donor donor =
                    await("a donor to serve layers")
                            .until(
                                    () ->
                                            pending.stream()
                                                    .filter(Donor::servesOrExited)
                                                    .findFirst(),
                                    Optional::isPresent)
                            .orElseThrow();
            pending.remove(donor);
            checkAndReport(donor);
        }
    }

    private static void checkAndReport(Donor donor) throws IOException {
        double seconds = (System.nanoTime() - donor.startNanos()) / 1e9;
        Machine machine = donor.machine();
        long receivedBytes = machine.receivedBytes() - donor.startBytes();
        String layers = awaitOutput(donor.shell(), SERVING).group(1);
        assertThat(donor.shell().output())
                .contains("belongs to the account " + machine.name(), "reach this worker through");
        Path installed = machine.home().resolve(".local/lib/sahkar/current");
        assertThat(installed.resolve("runtime/bin/java")).isExecutable();
        long installerBytes =
                Files.readAllLines(installed.resolve("archives")).stream()
                        .mapToLong(line -> Long.parseLong(line.split(" ", -1)[2]))
                        .sum();
        System.out.printf(
                "%s serves layers %s %.1f s after pasting the line; downloaded %.1f MB to install, %.1f MB in all%n",
                machine.name(), layers, seconds, installerBytes / 1e6, receivedBytes / 1e6);
        assertThat(installerBytes).isLessThan(MAX_INSTALLER_BYTES);
    }

    private static ApiAccess chat(Visitor member) {
        Page page = member.page();
        ApiAccess access =
                new ApiAccess(
                        page.locator("#base-url").textContent(),
                        page.locator("#api-key").textContent());
        page.getByText("Start chatting").click();
        member.ask(QUESTION);
        // The chat page samples, so its text varies.
        String reply = member.awaitReply().locator(".markdown").textContent();
        System.out.println("In Chromium: " + reply);
        assertThat(reply).isNotBlank();
        member.screenshot("onboarding");

        member.open("/pool");
        // Both donors are behind NAT, and have punched a hole by now.
        page.locator(".machines tbody tr").nth(1).waitFor();
        page.waitForCondition(() -> page.locator("span.relayed").count() == 0);
        screenshot(member, "public-pool", 1340);
        member.open("/account");
        page.locator("#snippet").getByText("smollm2").waitFor();
        screenshot(member, "public-account", 1280);
        member.open("/join");
        page.getByText("Get an install command").click();
        page.locator("#install-command").waitFor();
        screenshot(member, "public-join", 700);
        return access;
    }

    private static String askWithSdk(Machine machine, Path roots, ApiAccess access)
            throws Exception {
        Path trustStore = machine.home().resolve("roots.jks");
        KeyStore store = KeyStore.getInstance("JKS");
        store.load(null, null);
        try (InputStream in = Files.newInputStream(roots);
                OutputStream out = Files.newOutputStream(trustStore)) {
            store.setCertificateEntry(
                    "pebble", CertificateFactory.getInstance("X.509").generateCertificate(in));
            store.store(out, new char[0]);
        }
        return machine.run(
                JAVA_HOME.resolve("bin/java"),
                "-XX:TieredStopAtLevel=1",
                "-Djavax.net.ssl.trustStore=" + trustStore,
                "-cp",
                System.getProperty("java.class.path"),
                OpenAiChat.class.getName(),
                access.baseUrl(),
                access.key(),
                QUESTION);
    }

    /** Waits until a running command prints a match. */
    private static MatchResult awaitOutput(Node node, String regex) {
        Pattern pattern = Pattern.compile(regex);
        await(node.id() + " to print " + regex)
                .until(() -> !node.alive() || pattern.matcher(node.output()).find());
        assertThat(node.output()).containsPattern(pattern);
        return pattern.matcher(node.output()).results().findFirst().orElseThrow();
    }
}
