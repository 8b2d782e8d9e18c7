package coop.sahkar.donor.page;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.donor.Contribution;
import coop.sahkar.donor.Controls;
import coop.sahkar.donor.Limit;
import coop.sahkar.donor.Problems;
import coop.sahkar.donor.Supervisor;
import java.io.IOException;
import java.net.Socket;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.LocalDate;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class WorkerPageTest {
    private static final Instant NOW = Instant.parse("2026-06-01T12:00:00Z");

    @TempDir private Path folder;
    private final Problems problems = new Problems(() -> NOW, _ -> {});
    private WorkerPage page;

    @BeforeEach
    void start() throws IOException {
        Contribution given = new Contribution(LocalDate.EPOCH, 1234, 56_789, 0);
        page =
                WorkerPage.start(
                        folder,
                        () -> new Supervisor.Status("Serving", given, Controls.NONE),
                        problems,
                        () -> NOW);
    }

    @AfterEach
    void stop() {
        page.close();
    }

    private URI url() {
        return URI.create(page.url());
    }

    /**
     * Sends a request over a plain socket, since an HTTP client would not let a test set the host.
     */
    private String send(String requestLine, String headers, String body) throws IOException {
        try (Socket socket = new Socket(url().getHost(), url().getPort())) {
            String request =
                    "%s HTTP/1.1\r\n%s\r\nConnection: close\r\nContent-Length: %d\r\n\r\n%s"
                            .formatted(requestLine, headers, body.length(), body);
            socket.getOutputStream().write(request.getBytes(StandardCharsets.UTF_8));
            return new String(socket.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
        }
    }

    private String ownHeaders() {
        return "Host: %s\r\nOrigin: http://%1$s".formatted(url().getAuthority());
    }

    private String post(String action, String body) throws IOException {
        return send("POST " + url().getPath() + action, ownHeaders(), body);
    }

    private Controls saved() throws IOException {
        return Controls.read(folder).orElse(Controls.NONE);
    }

    @Test
    void pausesResumesAndSavesLimits() throws IOException {
        assertThat(post("pause", "duration=2h")).startsWith("HTTP/1.1 303");
        assertThat(saved().pausedUntil()).isEqualTo(NOW.plus(Duration.ofHours(2)));

        post("resume", "duration=");
        post("limits", "memory=8+GB&hours=10pm-7am&upload=");

        assertThat(saved())
                .isEqualTo(
                        Controls.NONE
                                .withoutPause()
                                .with(Limit.MEMORY, "8 GB")
                                .with(Limit.HOURS, "10pm-7am"));
    }

    @Test
    void anOlderTabSavesOnlyWhatWasChangedInIt() throws IOException {
        assertThat(send("GET " + url().getPath(), ownHeaders(), ""))
                .contains("name=\"shown-hours\" value=\"\"");
        post("limits", "hours=10pm-7am&shown-hours=");

        post("limits", "memory=8+GB&shown-memory=&hours=&shown-hours=");

        assertThat(saved())
                .isEqualTo(Controls.NONE.with(Limit.MEMORY, "8 GB").with(Limit.HOURS, "10pm-7am"));
    }

    @Test
    void anInvalidFormSavesNothingAndKeepsWhatWasTyped() throws IOException {
        String response = post("limits", "memory=8+GB&hours=%22%3E%3Cb%3E");

        assertThat(response)
                .startsWith("HTTP/1.1 400")
                .contains("value=\"8 GB\"", "value=\"&quot;&gt;&lt;b&gt;\"", "is not understood")
                .doesNotContain("<b>");
        assertThat(post("limits", "memory=%zz")).startsWith("HTTP/1.1 400");
        assertThat(saved()).isEqualTo(Controls.NONE);
    }

    @Test
    void showsTokensAndTheLastProblemAsText() throws IOException {
        problems.report(Problems.Kind.SHARD, "<img src=x> failed");

        assertThat(send("GET " + url().getPath() + "status", ownHeaders(), ""))
                .contains("1,234", "56,789", "&lt;img src=x&gt; failed", "frame-ancestors 'self'");
    }

    @Test
    void aLaterProblemDoesNotHideTheRecordAlarm() throws IOException {
        problems.report(Problems.Kind.RECORD, "<b>rewritten");
        problems.report(Problems.Kind.SHARD, "download failed");

        assertThat(send("GET " + url().getPath() + "status", ownHeaders(), ""))
                .contains("&lt;b&gt;rewritten", "download failed");
    }

    @Test
    void otherSitesCannotOperateOrReadIt() throws IOException {
        String host = "Host: " + url().getAuthority();
        String pause = url().getPath() + "pause";

        assertThat(
                        List.of(
                                send("POST /pause", ownHeaders(), ""),
                                send("GET /", host, ""),
                                send("POST /" + "0".repeat(32) + "/pause", ownHeaders(), ""),
                                send(
                                        "POST " + pause,
                                        host + "\r\nOrigin: https://other.example",
                                        ""),
                                send("POST " + pause, host + "\r\nOrigin: null", ""),
                                send(
                                        "POST " + pause,
                                        "Host: rebound.example:" + url().getPort(),
                                        "")))
                .allSatisfy(response ->
                        assertThat(response)
                                .startsWith("HTTP/1.1 403")
                                .doesNotContain(url().getPath()));
        assertThat(send("GET " + pause, host, "")).startsWith("HTTP/1.1 404");
        assertThat(saved()).isEqualTo(Controls.NONE);
    }

    @Test
    void itsSecretChangesIfAnotherProgramHasTakenItsPort() throws IOException {
        try (WorkerPage first = page) {
            start();

            assertThat(url().getPath()).isNotEqualTo(URI.create(first.url()).getPath());
            assertThat(WorkerPage.savedUrl(folder)).contains(page.url());
        }
    }
}
