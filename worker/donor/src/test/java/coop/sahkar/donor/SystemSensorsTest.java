package coop.sahkar.donor;

import static org.assertj.core.api.Assertions.assertThat;
import static org.awaitility.Awaitility.await;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import java.io.IOException;
import java.net.StandardProtocolFamily;
import java.net.UnixDomainSocketAddress;
import java.nio.ByteBuffer;
import java.nio.channels.Channels;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import oshi.hardware.CentralProcessor.TickType;

/** What the worker concludes from the reports of systems that the tests do not run on. */
class SystemSensorsTest {
    @TempDir private Path folder = Path.of("");

    private void supply(String name, String... attributes) throws IOException {
        Path supply = Files.createDirectories(folder.resolve(name));
        for (String attribute : attributes) {
            String[] parts = attribute.split("=", 2);
            Files.writeString(supply.resolve(parts[0]), parts[1] + "\n");
        }
    }

    @Test
    void onlyTheMachinesOwnBatteryCountsAndOnlyWithoutMainsPower() throws IOException {
        supply("hidpp_battery_0", "type=Battery", "scope=Device", "status=Discharging", "online=1");
        assertThat(SystemSensors.isOnBattery(folder)).as("a mouse").isFalse();
        supply("BAT0", "type=Battery", "status=Discharging");
        supply("AC", "type=Mains", "online=1");
        assertThat(SystemSensors.isOnBattery(folder)).as("above its charge limit").isFalse();
        supply("AC", "online=0");
        assertThat(SystemSensors.isOnBattery(folder)).isTrue();
    }

    @ParameterizedTest
    @CsvSource({"Linux, 1", "Windows 11, 1", "Mac OS X, 10"})
    void theWorkersOwnLoadIsSubtractedInTheSystemsUnit(String system, int millisPerTick) {
        SystemSensors sensors = new SystemSensors();
        long[] ticks = new long[TickType.values().length];
        ticks[TickType.IDLE.getIndex()] = 1;
        double _ = sensors.otherCpuLoad(ticks, system, 0);
        ticks[TickType.USER.getIndex()] += 6_000 / millisPerTick;
        ticks[TickType.IDLE.getIndex()] += 4_000 / millisPerTick;

        assertThat(sensors.otherCpuLoad(ticks, system, 2_000)).isEqualTo(0.4);
    }

    @Test
    void aGpuThatReportsNoLoadIsNotTakenForIdle() {
        assertThat(SystemSensors.busiest(new double[] {-1}, "")).isEmpty();
        assertThat(SystemSensors.busiest(new double[] {5, -1}, "80\n[N/A]\n")).hasValue(0.8);
        assertThat(SystemSensors.busiest(new double[0], "")).hasValue(0);
    }

    @Test
    void aServiceWithoutDisplayVariablesReportsADesktopThatItCannotSee() throws IOException {
        Files.createFile(folder.resolve("X0"));
        assumeTrue(
                System.getenv("DISPLAY") == null
                        && System.getenv("DBUS_SESSION_BUS_ADDRESS") == null,
                "a machine without a desktop");

        assertThat(new InputIdleTime(Map.of(), folder).read()).isEmpty();
        assertThat(new InputIdleTime(Map.of(), folder.resolve("none")).read()).isPresent();
    }

    /** The expected bytes follow the protocol's definition, for a little-endian machine. */
    @Test
    void aWaylandCompositorTellsWhenInputStopsAndResumes() throws IOException {
        Path socket = folder.resolve("wayland-1");
        try (ServerSocketChannel server =
                ServerSocketChannel.open(StandardProtocolFamily.UNIX)
                        .bind(UnixDomainSocketAddress.of(socket))) {
            WaylandIdle idle = WaylandIdle.connect(socket);
            try (SocketChannel client = server.accept()) {
                expect(client, "01000000 01000c00 02000000");
                String seat = "08000000 " + hex("wl_seat\0");
                String notifier = "15000000 " + hex("ext_idle_notifier_v1\0\0\0\0");
                send(client, "02000000 00001c00 07000000 " + seat + " 09000000");
                assertThat(idle.read()).isEmpty();
                send(client, "02000000 00002c00 0b000000 " + notifier + " 01000000");
                expect(client, "02000000 00002000 07000000 " + seat + " 01000000 03000000");
                expect(client, "02000000 00003000 0b000000 " + notifier + " 01000000 04000000");
                expect(client, "04000000 01001400 05000000 88130000 03000000");

                send(client, "05000000 00000800");
                await().until(() ->
                        idle.read().orElse(Duration.ZERO).toMillis() >= WaylandIdle.IDLE_MILLIS);
                send(client, "05000000 01000800");
                await().until(() -> idle.read().equals(Optional.of(Duration.ZERO)));
            }
            await().until(() -> idle.read().isEmpty());
        }
    }

    private static String hex(String text) {
        return HexFormat.of().formatHex(text.getBytes(StandardCharsets.US_ASCII));
    }

    private static void send(SocketChannel client, String words) throws IOException {
        client.write(ByteBuffer.wrap(HexFormat.of().parseHex(words.replace(" ", ""))));
    }

    private static void expect(SocketChannel client, String words) throws IOException {
        String expected = words.replace(" ", "");
        assertThat(
                        HexFormat.of()
                                .formatHex(
                                        Channels.newInputStream(client)
                                                .readNBytes(expected.length() / 2)))
                .isEqualTo(expected);
    }

    @Test
    void theRequestToStayAwakeLastsAsLongAsItIsWantedAndARefusalIsReported() {
        Path held = folder.resolve("held");
        try (SystemSleep sleep =
                        new SystemSleep(
                                List.of(
                                        "sh",
                                        "-c",
                                        "(touch \"$0\"; cat; rm \"$0\") <&0 | cat",
                                        held.toString()));
                SystemSleep refused = new SystemSleep(List.of("false"))) {
            assertThat(sleep.prevent(true)).isEmpty();
            await().until(() -> Files.exists(held));
            assertThat(sleep.prevent(false)).isEmpty();
            await().until(() -> !Files.exists(held));

            await().until(() ->
                    refused.prevent(true).equals(Optional.of("false refuses the request")));
        }
    }
}
