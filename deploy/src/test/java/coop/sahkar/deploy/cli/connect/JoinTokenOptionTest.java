package coop.sahkar.deploy.cli.connect;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.deploy.cli.worker.WorkerCommand;
import coop.sahkar.proto.tls.CertificateAuthority;
import coop.sahkar.proto.tls.Credentials;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.tls.NodeFolder;
import coop.sahkar.proto.tls.NodeName;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.security.KeyPair;
import java.security.PublicKey;
import java.security.SecureRandom;
import java.security.cert.X509Certificate;
import java.util.List;
import java.util.Random;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;
import picocli.CommandLine;

class JoinTokenOptionTest {
    @TempDir private Path folder = Path.of("");
    private final String token = token();

    @ParameterizedTest
    @ValueSource(
            strings = {
                "%s%s\r\n",
                "\uFEFF%s%s",
                "\"%s%s\"\n",
                "%s\n%s\n",
                "> %s\n> %s\n",
                "Your token:\n\n  %s%s\n\nSee you there!\n"
            })
    void tokensPastedFromEmailAreRead(String template) throws IOException {
        int half = token.length() / 2;
        String text = template.formatted(token.substring(0, half), token.substring(half));
        Path file = Files.writeString(folder.resolve("token"), text);
        assertThat(read(file.toString())).isEqualTo(token);
    }

    @Test
    void aTokenMayBeQuoted() {
        assertThat(read("'" + token + "'")).isEqualTo(token);
    }

    @Test
    void aWorkerReportsWhetherItsTokenIsUsed() throws Exception {
        long now = TestDefaults.TIME.unixMillis();
        CertificateAuthority forest =
                CertificateAuthority.create("forest", now, new SecureRandom());
        KeyPair pair = Credentials.newKey();
        PublicKey key = pair.getPublic();
        NodeName name = NodeName.of("forest", Role.WORKER, "w", key.getEncoded());
        X509Certificate own = forest.issue(name, key, List.of(), now, 60_000);
        JoinToken again =
                JoinToken.of(List.of("a:1"), forest.certificate(), new byte[1], Role.WORKER);
        assertThat(WorkerCommand.startMessage(again, NodeMembership.load(folder)))
                .contains("joining");
        NodeFolder.in(folder)
                .keep(Credentials.of(pair.getPrivate(), own, forest.certificate()), List.of());
        NodeMembership member = NodeMembership.load(folder);
        assertThat(WorkerCommand.startMessage(again, member))
                .contains("has joined forest already, so the token is not used");
        assertThat(WorkerCommand.startMessage(JoinToken.parse(token), member)).contains("joining");
    }

    @Test
    void aTruncatedTokenIsRefused() {
        assertThatThrownBy(() -> read(token.substring(0, token.length() / 2)))
                .isInstanceOf(CommandFailure.class)
                .hasMessageContaining("--join: the join token");
    }

    @Test
    void aDirectoryIsReportedAsSuch() {
        assertThatThrownBy(() -> read(folder.toString())).hasMessageContaining("directory");
    }

    private static String read(String where) {
        JoinToken read =
                CommandLine.populateCommand(new JoinTokenOption(), "--join", where).token();
        return read == null ? "" : read.text();
    }

    private static String token() {
        SecureRandom random = new SecureRandom();
        byte[] secret = new byte[JoinToken.SECRET_BYTES];
        new Random(1).nextBytes(secret);
        try {
            CertificateAuthority authority =
                    CertificateAuthority.create("forest", TestDefaults.TIME.unixMillis(), random);
            return JoinToken.of(
                            List.of("127.0.0.1:7311"), authority.certificate(), secret, Role.WORKER)
                    .text();
        } catch (Exception e) {
            throw new AssertionError(e);
        }
    }
}
