package coop.sahkar.deploy.rules;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class SkippedTestsTest {
    private static final Instant BUILD_START = Instant.parse("2026-01-01T00:00:00Z");
    private static final String DISABLED =
            "<skipped message='It does not match ==> only in the campaign'/>";
    private static final String ABORTED =
            """
            <skipped><![CDATA[org.opentest4j.TestAbortedException: Assumption failed: no model
                at a.ModelIT.asks(ModelIT.java:7)]]></skipped>
            """;

    @TempDir private Path top = Path.of("");

    @Test
    void namesWhatThisBuildSkippedAndWhy() throws Exception {
        report(
                "deploy/target/failsafe-reports/TEST-a.ModelIT.xml",
                ABORTED + DISABLED + ABORTED,
                BUILD_START);
        report("deploy/cli/target/surefire-reports/TEST-a.LongTest.xml", DISABLED, BUILD_START);
        report("worker/target/surefire-reports/TEST-a.GreenTest.xml", "", BUILD_START);
        report("proto/target/surefire-reports/TEST-a.OldTest.xml", DISABLED, Instant.EPOCH);

        assertThat(SkippedTests.lines(top, BUILD_START))
                .containsExactly(
                        "SKIPPED: 1 of LongTest: only in the campaign",
                        "SKIPPED: 2 of ModelIT: no model",
                        "SKIPPED: 1 of ModelIT: only in the campaign");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
                    0 | [INFO] Tests run: 3, Failures: 0, Errors: 0, Skipped: 0
                    0 | [INFO] [java] SKIPPED: 1 of OutsideChecksIT: the API, with external checks; specify
                    1 | [INFO] [java] SKIPPED: 1 of OutsideChecksIT: no pool
                    1 | [INFO] [java] SKIPPED: 4 of BrowserPagesIT: the browser pages need Chromium
                    1 | [INFO] [java] SKIPPED: 2 of RealModelIT: needs a real model
                    1 | [WARNING] Errors: 0, Skipped: 1, Time elapsed: 1 s -- in a.GpuIT
                    1 | SKIPPED: the clients from npm: Node.js is older than 20
                    """)
    @EnabledOnOs(OS.LINUX)
    void continuousIntegrationFailsOnASkipThatIsNotListed(int exitCode, String line)
            throws Exception {
        Path log = Files.writeString(top.resolve("log"), "[INFO] BUILD SUCCESS\n" + line + "\n");
        Process check =
                new ProcessBuilder("../.ci/skips", log.toString())
                        .redirectErrorStream(true)
                        .start();
        String output = new String(check.getInputStream().readAllBytes(), StandardCharsets.UTF_8);

        assertThat(check.waitFor()).as(output).isEqualTo(exitCode);
        assertThat(output.contains(line.replaceFirst(".*SKIPPED: (\\d+ of )?", "")))
                .isEqualTo(exitCode != 0);
    }

    private void report(String name, String skipped, Instant written) throws IOException {
        Path file = top.resolve(name);
        Files.createDirectories(file.getParent());
        Files.writeString(file, "<testsuite><testcase>" + skipped + "</testcase></testsuite>");
        Files.setLastModifiedTime(file, FileTime.from(written));
    }
}
