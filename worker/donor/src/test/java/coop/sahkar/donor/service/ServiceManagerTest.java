package coop.sahkar.donor.service;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import coop.sahkar.base.process.ExitCode;
import java.io.IOException;
import java.io.StringReader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.PosixFileAttributes;
import java.nio.file.attribute.PosixFilePermissions;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import javax.xml.parsers.DocumentBuilderFactory;
import javax.xml.xpath.XPath;
import javax.xml.xpath.XPathFactory;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.w3c.dom.Document;
import org.xml.sax.InputSource;

/** The definitions for each system. ServiceIT runs systemd, and WindowsIT the Startup script. */
class ServiceManagerTest {
    private static final List<String> OPTIONS = List.of("--name", "Tom & <Jerry> $HOME");

    @TempDir private Path folder = Path.of("");

    private ServiceManager.Launch launch() {
        return new ServiceManager.Launch(
                Path.of("/Users/José $1/sahkar"), OPTIONS, Path.of("/jdk"), folder, 90);
    }

    @Test
    void aLaunchAgentKeepsItsArgumentsAndTimeToDrain() throws Exception {
        String plist = new LaunchAgent("worker", folder, "gui/501", _ -> 0).render(launch());
        Document document =
                DocumentBuilderFactory.newInstance()
                        .newDocumentBuilder()
                        .parse(new InputSource(new StringReader(plist)));
        XPath path = XPathFactory.newInstance().newXPath();
        String value = "/plist/dict/key[.='%s']/following-sibling::*[1]";

        assertThat(path.evaluate(value.formatted("ProgramArguments") + "/string[1]", document))
                .isEqualTo("/Users/José $1/sahkar");
        assertThat(path.evaluate(value.formatted("ProgramArguments") + "/string[4]", document))
                .isEqualTo(OPTIONS.getLast());
        assertThat(path.evaluate(value.formatted("ExitTimeOut"), document)).isEqualTo("90");
    }

    @Test
    void aLaunchAgentIsRestartedOnlyIfThatCanHelp() {
        assertThat(new LaunchAgent("worker", folder, "gui/501", _ -> 0).render(launch()))
                .contains("<key>XPC_SERVICE_NAME</key><string>coop.sahkar.worker</string>");
        Map<String, String> agent = Map.of("XPC_SERVICE_NAME", "coop.sahkar.worker");
        assertThat(LaunchAgent.exitCode(ExitCode.USAGE, "worker", agent)).isZero();
        assertThat(LaunchAgent.exitCode(ExitCode.REMOVED, "worker", agent)).isZero();
        assertThat(LaunchAgent.exitCode(ExitCode.FAILED, "worker", agent)).isEqualTo(1);
        assertThat(LaunchAgent.exitCode(ExitCode.USAGE, "llama", agent)).isEqualTo(2);
        assertThat(LaunchAgent.exitCode(ExitCode.USAGE, "worker", Map.of())).isEqualTo(2);
    }

    @Test
    void aLaunchAgentIsUnloadedBeforeItIsLoadedAndAFailureIsReported() throws Exception {
        List<String> commands = new ArrayList<>();
        LaunchAgent agent =
                new LaunchAgent(
                        "worker",
                        folder,
                        "gui/501",
                        line -> {
                            commands.add(String.join(" ", line));
                            return line.contains("bootstrap") ? 5 : 0;
                        });

        assertThatThrownBy(agent::start)
                .hasMessageContaining("launchctl bootstrap gui/501 " + agent.file());
        assertThat(commands.getFirst()).contains("bootout", "gui/501/coop.sahkar.worker");
    }

    @Test
    void aSystemdWorkerYieldsToTheDesktopAndEscapesOnlyArguments() {
        assertThat(new Systemd("worker", true, _ -> 0).render(launch()))
                .contains(
                        "CPUWeight=20",
                        "IOWeight=20",
                        "ExecStart=\"/Users/José $1/sahkar\" worker",
                        "<Jerry> $$HOME\"");
    }

    @Test
    void aRenderNodeThatOnlyItsGroupMayOpenNeedsThatGroup() throws IOException {
        Path node = Files.createFile(folder.resolve("renderD128"));
        Files.setPosixFilePermissions(node, PosixFilePermissions.fromString("rw-rw----"));
        String group = Files.readAttributes(node, PosixFileAttributes.class).group().getName();

        assertThat(Systemd.needsRenderGroup(node, "asha audio\n")).isTrue();
        assertThat(Systemd.needsRenderGroup(node, "asha " + group + "\n")).isFalse();
        assertThat(Systemd.needsRenderGroup(folder.resolve("none"), "")).isFalse();
    }
}
