package coop.sahkar.deploy.cli.connect;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.InProcessCli;
import coop.sahkar.deploy.cli.support.Endpoint;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class SavedAddressesTest {
    private static final Endpoint DEFAULT = new Endpoint("127.0.0.1", 7311);
    private static final Endpoint LAN = new Endpoint("10.0.0.1", 7400);

    @TempDir private Path data = Path.of("");

    @Test
    void aNodeReusesItsPreviousAddressesByDefault() {
        assertThat(SavedAddresses.resolve(data, null, List.of(), DEFAULT).listen())
                .isEqualTo(DEFAULT);
        SavedAddresses.resolve(data, LAN, List.of("pool.example:7311"), DEFAULT)
                .withPort(7400)
                .write(data);

        SavedAddresses again = SavedAddresses.resolve(data, null, List.of(), DEFAULT);
        assertThat(again.listen()).isEqualTo(LAN);
        assertThat(again.advertised()).containsExactly("pool.example:7311");
        assertThat(again.restored()).isTrue();
    }

    @Test
    void readsTheAddressesOfReleasedFormat2() {
        Path released = Path.of("src/test/resources/released/2/data");
        assertThat(SavedAddresses.read(released.resolve("coordinator")))
                .contains(new SavedAddresses(new Endpoint("127.0.0.1", 7511), List.of(), true));
        assertThat(SavedAddresses.read(released.resolve("worker")))
                .contains(new SavedAddresses(new Endpoint("127.0.0.1", 0), List.of(), true));
    }

    @Test
    void optionsOverrideSavedAddresses() {
        SavedAddresses.resolve(data, LAN, List.of("pool.example:7311"), DEFAULT).write(data);
        assertThat(SavedAddresses.resolve(data, LAN, List.of(), DEFAULT).advertised())
                .containsExactly("pool.example:7311");
        assertThat(SavedAddresses.resolve(data, null, List.of("other:1"), DEFAULT).advertised())
                .containsExactly("other:1");
        Endpoint moved = new Endpoint("::1", 7400);
        SavedAddresses elsewhere = SavedAddresses.resolve(data, moved, List.of(), DEFAULT);
        assertThat(elsewhere.advertised())
                .as("they were advertised for another listen address")
                .isEmpty();
        elsewhere.write(data);
        assertThat(SavedAddresses.resolve(data, null, List.of(), DEFAULT).listen())
                .isEqualTo(moved);
    }

    @ParameterizedTest
    @ValueSource(strings = {"", "listen=", "listen=here", "advertise=pool.example:1", "\\u00"})
    void anInvalidFileIsReported(String content) throws IOException {
        Path file = Files.writeString(data.resolve("addresses"), content);
        assertThatThrownBy(() -> SavedAddresses.resolve(data, null, List.of(), DEFAULT))
                .isInstanceOf(CommandFailure.class)
                .hasMessageContainingAll(file.toString(), "--listen");
    }

    @ParameterizedTest
    @ValueSource(strings = {"coordinator", "worker"})
    void aSavedAddressIsNoPermissionToListenUnencrypted(String command) throws IOException {
        Path folder = Files.createDirectory(data.resolve(command));
        new SavedAddresses(new Endpoint("0.0.0.0", 7400), List.of(), false).write(folder);
        InProcessCli.Run run = InProcessCli.run(Map.of(), command, "--data", data.toString());
        assertThat(run.exitCode()).isEqualTo(ExitCode.USAGE);
        assertThat(run.err())
                .contains(
                        "0.0.0.0:7400",
                        "previous start",
                        "--expose-without-encryption",
                        "127.0.0.1");
    }
}
