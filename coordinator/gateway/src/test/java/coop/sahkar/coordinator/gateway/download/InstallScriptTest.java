package coop.sahkar.coordinator.gateway.download;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIllegalArgumentException;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpsConfigurator;
import com.sun.net.httpserver.HttpsServer;
import coop.sahkar.base.Release;
import coop.sahkar.coordinator.gateway.core.DownloadSource;
import coop.sahkar.coordinator.gateway.download.Archives.Archive;
import coop.sahkar.proto.tls.CertificateAuthority;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.tls.DownloadSignature;
import coop.sahkar.proto.tls.IdentityException;
import coop.sahkar.proto.tls.NodeFolder;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.testing.SystemStage;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.GeneralSecurityException;
import java.security.KeyPair;
import java.security.SecureRandom;
import java.security.cert.X509Certificate;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.Stream;
import javax.net.ssl.KeyManager;
import javax.net.ssl.SSLContext;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.EnumSource;

/**
 * Runs {@code install.sh} against a server that damages or forges downloads, and whose certificate
 * curl trusts. The archives are real, but of a distribution whose launcher is a stub; {@code
 * InstallerIT} installs the real one.
 */
@SystemStage
class InstallScriptTest {
    enum Fault {
        NONE,
        CUT_ONCE,
        CUT_AND_OFFLINE,
        BUSY,
        CORRUPT,
        TAMPERED_SCRIPT,
        TAMPERED_MANIFEST,
        UNSIGNED,
        UNSIGNED_MANIFEST,
        REPLAYED,
        OTHER_MANIFEST,
        SIGNED_BY_WEB_CERTIFICATE,
        SIGNED_BY_WORKER,
        SIGNED_BY_EXPIRED,
        SIGNED_BY_REVOKED
    }

    /** What {@code sahkar upgrade --verify-download} does, for the stub launcher. */
    static final class Verifier {
        private Verifier() {}

        public static void main(String[] args) throws IdentityException {
            DownloadSignature.verify(
                    Path.of(args[2]),
                    args[3],
                    args[4],
                    NodeFolder.in(Path.of(args[5])),
                    System.currentTimeMillis());
        }
    }

    private static final long REVOKED = 2;

    private record Run(int exitCode, String output) {}

    @TempDir private Path folder = Path.of("");
    private final CertificateAuthority poolCa = newAuthority();
    private final Credentials coordinator = issue(poolCa, Role.COORDINATOR, 1, Duration.ZERO);

    /** Claims the same names as the coordinator's, but comes from a CA that the system trusts. */
    private final Credentials web = issue(newAuthority(), Role.COORDINATOR, 1, Duration.ZERO);

    private final HttpsServer server;
    private final InstallScripts scripts;
    private final List<String> ranges = new CopyOnWriteArrayList<>();
    private final List<Archives> releases = new CopyOnWriteArrayList<>();
    private final AtomicInteger refusals = new AtomicInteger();
    private volatile Fault fault = Fault.NONE;

    InstallScriptTest() throws IOException, GeneralSecurityException {
        SSLContext tls = SSLContext.getInstance("TLS");
        tls.init(
                new KeyManager[] {new NodeTls(web, System::currentTimeMillis).keyManager()},
                null,
                null);
        server = HttpsServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
        server.setHttpsConfigurator(new HttpsConfigurator(tls));
        scripts =
                new InstallScripts(
                        "https://127.0.0.1:" + server.getAddress().getPort(),
                        coordinator.authorityPem());
    }

    @BeforeEach
    void start() throws IOException {
        Files.createDirectory(home());
        Files.writeString(folder.resolve("public-ca.pem"), web.authorityPem());
        Path sleep = Files.createDirectory(folder.resolve("tools")).resolve("sleep");
        writeScript(sleep, ""); // skips the pauses between retries
        writeScript(sleep.resolveSibling("systemctl"), "exit 1");
        release("echo \"first $*\"");
        server.createContext("/", this::serve);
        server.start();
    }

    @AfterEach
    void stop() {
        server.stop(0);
        releases.forEach(Archives::close);
    }

    @Test
    void anInterruptedDownloadResumes() throws Exception {
        fault = Fault.CUT_ONCE;
        Run run = install(" --memory '8 GB'");
        assertThat(run.exitCode()).as(run.output()).isZero();
        assertThat(run.output()).contains("first worker --join-only --memory=8GB\n");
        assertThat(run.output()).endsWith("first worker\n");
        assertThat(ranges).containsExactly("bytes=100-");
        assertThat(home().resolve(".config/sahkar/config.properties"))
                .hasContent("worker.memory=8GB");
    }

    @Test
    void anEnginesAddressReachesTheWorkerAsOneWordAndNotTheSettingsFile() throws Exception {
        release("printf '<%s>' \"$@\" \"$SAHKAR_ENGINE_KEY\"");
        Run run =
                sh(
                        "export SAHKAR_ENGINE_KEY=secret; %s --engine 'http://[::1]:1/a *'"
                                .formatted(
                                        scripts.shCommand(true)
                                                .replace("{token}", "sahkar-join-x")));
        assertThat(run.output())
                .contains("<worker><--join-only><--engine=http://[::1]:1/a *><secret>");
        assertThat(home().resolve(".config/sahkar/config.properties")).doesNotExist();
    }

    @Test
    void aDownloadThatCannotFinishInstallsNothing() throws Exception {
        fault = Fault.CUT_AND_OFFLINE;
        assertNothingInstalled(install(""), "sahkar.tar.gz failed", "run the command again");
    }

    @ParameterizedTest
    @CsvSource({"true, none", "false, none", "false, snap/bin"})
    void ubuntusDesktopInstallsWithWget(boolean trusted, String curlFolder) throws Exception {
        Path snap = Files.createDirectories(folder.resolve("snap/bin"));
        writeScript(
                snap.resolve("curl"),
                "case $* in */.local/*) exit 23 ;; esac; exec /usr/bin/curl \"$@\"");
        assumeTrue(Files.exists(Path.of("/usr/bin/wget")), "needs wget");
        Run run =
                sh(
                        "cd '%s'; mkdir bin; ln -s /usr/bin/* bin; rm bin/curl; echo ca_certificate=$SSL_CERT_FILE >~/.wgetrc; PATH=$PWD/tools:$PWD/%s:$PWD/bin; %s --no-start"
                                .formatted(
                                        folder,
                                        curlFolder,
                                        scripts.shCommand(trusted)
                                                .replace("{token}", "sahkar-join-x")));
        assertThat(run.output()).contains("is installed.").doesNotContain("not found");
    }

    @Test
    void aWrongChecksumInstallsNothing() throws Exception {
        fault = Fault.CORRUPT;
        assertNothingInstalled(install(""), "has the wrong checksum");
    }

    @Test
    void aChangedScriptIsNotRun() throws Exception {
        fault = Fault.TAMPERED_SCRIPT;
        assertThat(install(""))
                .isEqualTo(new Run(1, "Wrong checksum: get a new command from the pool.\n"));
    }

    @ParameterizedTest
    @EnumSource(from = "TAMPERED_MANIFEST", to = "SIGNED_BY_EXPIRED")
    void aFirstInstallationRefusesWhatThePoolHasNotSigned(Fault forgery) throws Exception {
        fault = forgery;
        assertNothingInstalled(install(""), "is not signed by your pool");
    }

    @Test
    void anUpgradeRunsNothingThatThePoolHasNotSigned() throws Exception {
        release(verifyingLauncher());
        install(" --no-start");
        NodeFolder worker = NodeFolder.in(home().resolve(".local/share/sahkar/worker"));
        worker.keep(issue(poolCa, Role.WORKER, 3, Duration.ZERO), List.of());
        worker.addRevoked(List.of(REVOKED));
        worker.addRevoked(List.of(99L));
        release("touch ~/ran; echo \"second $*\"");

        Map.of(
                        Fault.TAMPERED_SCRIPT, "it was altered",
                        Fault.TAMPERED_MANIFEST, "it was altered",
                        Fault.CORRUPT, "wrong checksum",
                        Fault.UNSIGNED, "it has no signature",
                        Fault.REPLAYED, "another request",
                        Fault.OTHER_MANIFEST, "another request",
                        Fault.SIGNED_BY_WEB_CERTIFICATE, "not from this co-operative's CA",
                        Fault.SIGNED_BY_WORKER, "a coordinator was expected",
                        Fault.SIGNED_BY_EXPIRED, "outside its validity period",
                        Fault.SIGNED_BY_REVOKED, "is revoked")
                .forEach(this::assertUpgradeRefused);

        fault = Fault.NONE;
        assertThat(installed("--upgrade").output()).contains("Upgraded");
        assertThat(home().resolve("ran")).exists();
    }

    private void assertUpgradeRefused(Fault forgery, String reason) {
        fault = forgery;
        Run run = assertDoesNotThrow(() -> installed("--upgrade"));
        assertThat(run.output())
                .as(forgery.name())
                .contains(reason)
                .endsWith("The installed version was not changed.\n");
        assertThat(home().resolve("ran")).as(forgery.name()).doesNotExist();
    }

    /** Its script fetches the pool's without a nonce and runs it; its launcher cannot verify. */
    @Test
    void aReleaseFromBeforeSignaturesUpgrades() throws Exception {
        release("[ $1 != upgrade ]");
        install(" --no-start");
        Files.writeString(
                home().resolve(".local/lib/sahkar/current/bin/install.sh"),
                "exec sh -c \"$(curl -fsS %s/install.sh)\" sh --apply-upgrade"
                        .formatted(scripts.baseUrl()));
        release("echo \"second $*\"");
        fault = Fault.UNSIGNED_MANIFEST;
        assertThat(installed("--upgrade").output()).contains("is not signed by your pool");
        fault = Fault.NONE;
        assertThat(installed("--upgrade").output()).contains("Upgraded");
    }

    @Test
    void aPoolWithoutTlsSaysThatNothingIsVerified() throws Exception {
        fault = Fault.UNSIGNED;
        Path script =
                Files.writeString(
                        folder.resolve("open.sh"), new InstallScripts(scripts.baseUrl(), "").sh());
        assertThat(sh("sh %s --no-start".formatted(script)).output())
                .containsOnlyOnce("cannot sign its downloads")
                .contains("is installed.");
    }

    @Test
    void aTruncatedScriptDoesNothing() throws Exception {
        String script = scripts.sh().strip();
        for (int missing = 1; missing <= "{ main \"$@\"; }".length(); missing++) {
            Path file = folder.resolve("truncated.sh");
            Files.writeString(file, script.substring(0, script.length() - missing));
            sh("SAHKAR_JOIN=sahkar-join-x sh " + file);
            assertThat(home()).isEmptyDirectory();
        }
    }

    @Test
    void anUpgradeReplacesTheVersionOnlyIfTheNewOneStarts() throws Exception {
        install(" --no-start");
        assertThat(installed("--upgrade").output()).contains("nothing to upgrade");

        release("exit 1");
        assertThat(installed("--upgrade").output())
                .contains("does not start", "The installed version was not changed.");
        assertThat(sh("~/.local/bin/sahkar version").output()).isEqualTo("first version\n");

        release("echo \"second $*\"");
        assertThat(installed("--upgrade").output()).contains("Upgraded");
        assertThat(sh("~/.local/bin/sahkar version").output()).isEqualTo("second version\n");
    }

    @Test
    void aServiceThatFailsAfterAnUpgradeIsRolledBack() throws Exception {
        install(" --no-start");
        writeScript(
                folder.resolve("tools/systemctl"),
                """
                launcher=~/.local/lib/sahkar/current/bin/sahkar
                case $* in
                    *cat*) echo "ExecStart=$launcher" ;;
                    *restart*) "$launcher" restarted | tee ~/running ;;
                    *is-active*) ! grep -qs second ~/running ;;
                esac
                """);
        release("echo \"second $*\"");
        assertThat(installed("--upgrade").output())
                .containsSubsequence("second restarted", "first restarted", "was restored");
        assertThat(sh("~/.local/bin/sahkar version").output()).isEqualTo("first version\n");
    }

    @Test
    void anAutomaticUpgradeLeavesTheServiceAndRollsBackAWorkerThatHangs() throws Exception {
        install(" --no-start");
        writeScript(
                folder.resolve("tools/systemctl"),
                "launcher=~/.local/lib/sahkar/current/bin/sahkar; case $* in *cat*) echo \"ExecStart=$launcher\" ;; *restart*) \"$launcher\" restarted ;; esac");
        writeScript(
                folder.resolve("tools/systemd-run"),
                "echo own unit; while [ \"$1\" != sh ]; do shift; done; exec \"$@\"");
        release("echo \"second $*\"");
        assertThat(installed("--upgrade --unattended=data").exitCode()).isZero();
        assertThat(sh("~/.local/bin/sahkar version").output()).isEqualTo("first version\n");
        assertThat(installed("--switch worker").output())
                .containsSubsequence(
                        "own unit", "second restarted", "first restarted", "was restored");
        assertThat(home().resolve(".local/lib/sahkar/rolled-back")).hasContent("1.0");

        release("rm -f ~/.local/lib/sahkar/starting; echo \"third $*\"");
        installed("--upgrade --unattended=data");
        assertThat(installed("--switch worker").output())
                .containsSubsequence("third restarted", "Upgraded");
    }

    @Test
    void anAutomaticUpgradeRefusesAPoolThatCannotSign() throws Exception {
        install(" --no-start");
        fault = Fault.UNSIGNED;
        Files.writeString(
                home().resolve(".local/lib/sahkar/current/bin/install.sh"),
                new InstallScripts(scripts.baseUrl(), "").sh());
        assertThat(installed("--upgrade --unattended=data").output())
                .contains("needs a signature", "was not changed");
    }

    @Test
    void theScriptMatchesNamesInTheCLocaleAndTheWorkerGetsTheUsersOwn() throws Exception {
        release("echo \"$1 in $LC_ALL\"");

        Run run =
                sh(
                        "export LC_ALL=tr_TR.UTF-8; "
                                + scripts.shCommand(false).replace("{token}", "sahkar-join-x"));

        assertThat(run.output()).contains("worker in C\n").endsWith("worker in tr_TR.UTF-8\n");
    }

    @Test
    void aMacGetsALaunchAgentIfItsSystemIsNewEnough() throws Exception {
        writeScript(
                folder.resolve("tools/uname"),
                "if [ $1 = -s ]; then echo Darwin; else echo arm64; fi");
        writeScript(folder.resolve("tools/sw_vers"), "echo 13.2.1");
        assertNothingInstalled(install(" --service"), "needs macOS 13.3 or later");

        writeScript(folder.resolve("tools/sw_vers"), "echo 26.1");
        assertThat(install(" --service").output()).endsWith("first service install worker\n");
    }

    @Test
    void aHomeFolderFromWhichJavaCannotRunIsRefusedAtOnce() throws Exception {
        for (String name : List.of("a:b", "hello!")) {
            String line = scripts.shCommand(false).replace("{token}", "sahkar-join-x");
            assertThat(sh("export HOME=\"$HOME/%s\"; %s".formatted(name, line)).output())
                    .contains("Java cannot run from");
        }
        assertThat(home()).isEmptyDirectory();
    }

    @Test
    void aBusyPoolIsWaitedFor() throws Exception {
        fault = Fault.BUSY;
        assertThat(install(" --no-start").output()).contains("The pool is busy", "is installed.");
    }

    @Test
    void uninstallingDeletesOnlyTheWorkersData() throws Exception {
        install(" --no-start --threads 2");
        Path data = home().resolve(".local/share/sahkar");
        Files.writeString(Files.createDirectories(data.resolve("worker")).resolve("id"), "w");
        Path key = Files.createDirectories(data.resolve("coordinator")).resolve("authority.pem");
        Files.writeString(key, "key");
        assertThat(installed("--uninstall --delete-data").exitCode()).isZero();
        assertThat(filesInHome()).containsExactly(key);
    }

    @Test
    void aUrlCannotInjectShellSyntax() {
        assertThatIllegalArgumentException()
                .isThrownBy(() -> new InstallScripts("https://pool';date;'", ""));
    }

    private void assertNothingInstalled(Run run, String... messages) throws IOException {
        assertThat(run.exitCode()).isEqualTo(1);
        assertThat(run.output()).contains(messages).endsWith("Nothing was installed.\n");
        assertThat(filesInHome()).isEmpty();
    }

    private List<Path> filesInHome() throws IOException {
        try (Stream<Path> paths = Files.walk(home())) {
            return paths.filter(path -> !Files.isDirectory(path)).toList();
        }
    }

    private Path home() {
        return folder.resolve("home of a donor");
    }

    /** Makes the server offer a distribution with this launcher. */
    private void release(String launcher) throws IOException {
        Path distribution = folder.resolve("release-" + releases.size());
        Path bin = Files.createDirectories(distribution.resolve("bin"));
        writeScript(bin.resolve("sahkar"), launcher);
        writeScript(bin.resolve("find-java.sh"), "find_java_home() { :; }");
        Files.createDirectory(distribution.resolve("lib"));
        Files.createFile(distribution.resolve(DonorFiles.JAR_LIST));
        Files.writeString(distribution.resolve(Release.FILE), "1.0");
        releases.add(
                new Archives(
                        new DownloadSource(
                                distribution,
                                folder,
                                distribution.resolve("cache"),
                                "1.0",
                                Optional.empty())));
    }

    private static String verifyingLauncher() {
        return "[ $1 != upgrade ] || exec '%s/bin/java' -XX:TieredStopAtLevel=1 -cp '%s' '%s' \"$@\""
                .formatted(
                        System.getProperty("java.home"),
                        System.getProperty("java.class.path"),
                        Verifier.class.getName());
    }

    private static CertificateAuthority newAuthority() {
        return assertDoesNotThrow(() ->
                CertificateAuthority.create(
                        "forest", System.currentTimeMillis(), new SecureRandom()));
    }

    /** Issues a certificate of this age, with a lifetime of one day. */
    private static Credentials issue(
            CertificateAuthority ca, Role role, long enrolment, Duration age) {
        return assertDoesNotThrow(() -> {
            KeyPair key = Credentials.newKey();
            X509Certificate certificate =
                    ca.issue(
                            new NodeName("forest", role, "coordinator", enrolment),
                            key.getPublic(),
                            List.of("127.0.0.1"),
                            System.currentTimeMillis() - age.toMillis(),
                            Duration.ofDays(1).toMillis());
            return Credentials.of(key.getPrivate(), certificate, ca.certificate());
        });
    }

    private static void writeScript(Path file, String body) throws IOException {
        Files.writeString(file, "#!/bin/sh\n" + body + "\n");
        Files.setPosixFilePermissions(file, PosixFilePermissions.fromString("rwxr-xr-x"));
    }

    private Run install(String options) throws Exception {
        return sh(scripts.shCommand(false).replace("{token}", "sahkar-join-x") + options);
    }

    private Run installed(String arguments) throws Exception {
        return sh("sh ~/.local/lib/sahkar/current/bin/install.sh " + arguments);
    }

    private Run sh(String command) throws Exception {
        ProcessBuilder builder = new ProcessBuilder("sh", "-c", command).redirectErrorStream(true);
        builder.environment().clear();
        builder.environment().put("HOME", home().toString());
        builder.environment().put("PATH", folder.resolve("tools") + ":/usr/bin:/bin");
        builder.environment().put("CURL_CA_BUNDLE", folder.resolve("public-ca.pem").toString());
        builder.environment().put("SSL_CERT_FILE", folder.resolve("public-ca.pem").toString());
        Process process = builder.start();
        process.getOutputStream().close();
        String output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        return new Run(process.waitFor(), output);
    }

    private void serve(HttpExchange exchange) throws IOException {
        Archive archive = releases.getLast().get("sahkar").join().orElseThrow();
        try (exchange) {
            switch (exchange.getRequestURI().getPath()) {
                case "/install.sh" ->
                        send(
                                exchange,
                                (fault == Fault.TAMPERED_SCRIPT ? "touch ~/ran\n" : "")
                                        + signed(exchange, scripts.sh()));
                case "/download/manifest" ->
                        sendManifest(
                                exchange, "version 1.0\n" + InstallerRoutes.manifestLine(archive));
                default -> sendArchive(exchange, Files.readAllBytes(archive.file()));
            }
        }
    }

    private void sendManifest(HttpExchange exchange, String manifest) throws IOException {
        send(
                exchange,
                switch (fault) {
                    case UNSIGNED_MANIFEST -> manifest;
                    case TAMPERED_MANIFEST ->
                            signed(exchange, manifest).replace("version 1.0", "version 1.1");
                    default -> signed(exchange, manifest);
                });
    }

    private String signed(HttpExchange exchange, String text) {
        String[] request = exchange.getRequestURI().toString().split("[?&]nonce=", 2);
        if (request.length == 1 || fault == Fault.UNSIGNED) {
            return text;
        }
        return DownloadSignature.sign(
                text,
                fault == Fault.OTHER_MANIFEST ? request[0].replace("=sahkar,", "=") : request[0],
                fault == Fault.REPLAYED ? "0".repeat(32) : request[1],
                switch (fault) {
                    case SIGNED_BY_WEB_CERTIFICATE -> web;
                    case SIGNED_BY_WORKER -> issue(poolCa, Role.WORKER, 3, Duration.ZERO);
                    case SIGNED_BY_EXPIRED ->
                            issue(poolCa, Role.COORDINATOR, 1, Duration.ofDays(2));
                    case SIGNED_BY_REVOKED ->
                            issue(poolCa, Role.COORDINATOR, REVOKED, Duration.ZERO);
                    default -> coordinator;
                });
    }

    private static void send(HttpExchange exchange, String text) throws IOException {
        byte[] bytes = text.getBytes(StandardCharsets.UTF_8);
        exchange.sendResponseHeaders(200, bytes.length);
        exchange.getResponseBody().write(bytes);
    }

    private void sendArchive(HttpExchange exchange, byte[] bytes) throws IOException {
        int cut = 100;
        String range = exchange.getRequestHeaders().getFirst("Range");
        if (fault == Fault.BUSY && refusals.incrementAndGet() <= 6) {
            exchange.sendResponseHeaders(429, -1);
        } else if (range == null) {
            if (fault == Fault.CORRUPT) {
                bytes[cut] = (byte) ~bytes[cut];
            }
            boolean isCut = fault == Fault.CUT_ONCE || fault == Fault.CUT_AND_OFFLINE;
            exchange.sendResponseHeaders(200, bytes.length);
            exchange.getResponseBody().write(bytes, 0, isCut ? cut : bytes.length);
            exchange.getResponseBody().flush();
        } else if (fault == Fault.CUT_ONCE) {
            ranges.add(range);
            String sent = "bytes %s-%s/%s".formatted(cut, bytes.length - 1, bytes.length);
            exchange.getResponseHeaders().set("Content-Range", sent);
            exchange.sendResponseHeaders(206, bytes.length - cut);
            exchange.getResponseBody().write(bytes, cut, bytes.length - cut);
        }
    }
}
