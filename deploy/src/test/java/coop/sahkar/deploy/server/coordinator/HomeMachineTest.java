package coop.sahkar.deploy.server.coordinator;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class HomeMachineTest {
    @Test
    void theCertificateNamesThePcInEveryLocalDomain() {
        assertThat(
                        HomeMachine.localNames(
                                "Gaming-PC",
                                List.of(
                                        "nameserver 192.168.1.1",
                                        "search tail1.ts.net. . bad_name")))
                .contains("gaming-pc", "gaming-pc.local", "gaming-pc.tail1.ts.net")
                .noneMatch(name -> name.contains("_") || name.endsWith("."));
        assertThat(HomeMachine.localNames("", List.of())).isEmpty();
    }

    @Test
    void theSettingsOfAnOlderReleaseOpenAndNewOnesAreKept(@TempDir Path folder) throws IOException {
        Files.writeString(
                folder.resolve("home"),
                "public=\ntunnel=off\nport=7313\nlocal-port=7311\nclosed=true\n");
        assertThat(HomeSettings.read(folder))
                .contains(
                        new HomeSettings(
                                null, TunnelMode.OFF, 7313, 7311, true, false, true, false, ""));

        HomeSettings changed =
                new HomeSettings(
                        null, TunnelMode.OFF, 1, 2, true, true, false, true, "D:\\new मॉडल");
        changed.write(folder);
        assertThat(HomeSettings.read(folder)).contains(changed);
    }
}
