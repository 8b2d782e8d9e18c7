package coop.sahkar.deploy.rules;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Instant;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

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
        report("deploy/target/failsafe-reports/TEST-a.ModelIT.xml", ABORTED + ABORTED, BUILD_START);
        report("worker/target/surefire-reports/TEST-a.LongTest.xml", DISABLED, BUILD_START);
        report("worker/target/surefire-reports/TEST-a.GreenTest.xml", "", BUILD_START);
        report("proto/target/surefire-reports/TEST-a.OldTest.xml", DISABLED, Instant.EPOCH);

        assertThat(SkippedTests.lines(top, BUILD_START))
                .containsExactly(
                        "SKIPPED: 1 of LongTest: only in the campaign",
                        "SKIPPED: 2 of ModelIT: no model");
    }

    private void report(String name, String skipped, Instant written) throws IOException {
        Path file = top.resolve(name);
        Files.createDirectories(file.getParent());
        Files.writeString(file, "<testsuite><testcase>" + skipped + "</testcase></testsuite>");
        Files.setLastModifiedTime(file, FileTime.from(written));
    }
}
