package coop.sahkar.deploy.launcher;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Finding a JDK that is only reachable through a shim. */
class FindJavaTest extends BareMachine {
    private Path home = Path.of("");

    FindJavaTest() throws IOException {}

    @BeforeEach
    void installJdk() throws IOException {
        home = folder.resolve("managed jdk");
        write(home.resolve("bin/javac"), "exit 1");
        write(home.resolve("bin/java"), javaThatReports(home));
        Files.writeString(home.resolve("release"), "JAVA_VERSION=\"25.0.1\"\n");
    }

    @Test
    void findsAJdkBehindAShim() throws Exception {
        stubTool("java", "exec '" + home + "/bin/java' \"$@\"");

        assertThat(find(Map.of())).isEqualTo(home.toString());
    }

    @Test
    void findsAJdkBehindALinkToAVersionManager() throws Exception {
        write(folder.resolve("manager"), "exec '" + home + "/bin/'\"${0##*/}\" \"$@\"");
        Files.createSymbolicLink(tools.resolve("java"), folder.resolve("manager"));

        assertThat(find(Map.of())).isEqualTo(home.toString());
    }

    @Test
    void neverChoosesTheFolderOfApplesStub() throws Exception {
        Path usr = folder.resolve("usr");
        // The real stub would start itself forever where this one fails.
        String stub =
                "[ \"${JAVA_HOME:-}\" != '%s' ] && exec '%s/bin/java' \"$@\"".formatted(usr, home);
        write(usr.resolve("bin/java"), stub);
        write(usr.resolve("bin/javac"), stub);

        assertThat(find(Map.of("PATH", usr.resolve("bin") + ":" + tools)))
                .isEqualTo(home.toString());
        assertThat(find(Map.of("JAVA_HOME", usr.toString()))).isEqualTo(home.toString());
    }

    @Test
    void skipsAnOlderJdkBehindAShim() throws Exception {
        Files.writeString(home.resolve("release"), "JAVA_VERSION=\"17.0.2\"\n");
        stubTool("java", "exec '" + home + "/bin/java' \"$@\"");

        assertThat(find(Map.of())).isNotEqualTo(home.toString());
    }

    /** The JDK that runs this test, reporting another home. */
    private static String javaThatReports(Path home) {
        String real = System.getProperty("java.home");
        return "'%s/bin/java' \"$@\" 2>&1 | sed 's|= %s$|= %s|' >&2".formatted(real, real, home);
    }

    private String find(Map<String, String> environment) throws Exception {
        String script = "set -eu; . \"$0/find-java.sh\"; find_java_home jdk";
        return start(List.of("sh", "-c", script, SCRIPTS.toString()), "find", environment)
                .awaitExit()
                .out();
    }
}
