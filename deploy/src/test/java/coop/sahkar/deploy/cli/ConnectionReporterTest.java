package coop.sahkar.deploy.cli;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.worker.agent.DetachCause;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.List;
import java.util.Queue;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ConnectionReporterTest {
    private static final String AT = "pool.example:7311";
    private static final String REFUSED = "Connection refused";

    private final List<String> lines = new ArrayList<>();
    private final Queue<Runnable> looks = new ArrayDeque<>();
    private long now;
    private AddressProbe found = AddressProbe.CONNECTION_REFUSED;

    private ConnectionReporter missed(boolean encrypted) {
        return new ConnectionReporter(_ -> found, encrypted, looks::add, () -> now, lines::add);
    }

    private void look() {
        while (!looks.isEmpty()) {
            looks.remove().run();
        }
    }

    @ParameterizedTest
    @CsvSource({
        "UNKNOWN_HOST, false, check --coordinator",
        "CONNECTION_REFUSED, false, start it",
        "NO_RESPONSE, false, firewall",
        "OTHER_SERVICE, false, check --coordinator",
        "TLS, false, --join TOKEN",
        "PLAINTEXT, true, another folder with --data",
        "PLAINTEXT, false, has not admitted this worker yet",
        "PLAINTEXT_NO_QUORUM, false, start the coordinators that are down"
    })
    void eachCauseComesWithWhatHelps(AddressProbe who, boolean encrypted, String remedy) {
        found = who;
        missed(encrypted).onDetached(AT, REFUSED, DetachCause.CONNECTION_LOST);
        look();
        assertThat(lines).singleElement().asString().contains(AT, remedy);
    }

    @Test
    void certificatesAreBlamedOnlyWhenOneWasRejected() {
        found = AddressProbe.TLS;
        ConnectionReporter missed = missed(true);
        for (String why : List.of(REFUSED, REFUSED, "it has not answered", "no leader")) {
            missed.onDetached(AT, why, DetachCause.CONNECTION_LOST);
            look();
        }
        assertThat(lines)
                .as("a restarting coordinator")
                .isNotEmpty()
                .noneMatch(line -> line.contains("certificate"));
        missed.onDetached(AT, "certificate_unknown", DetachCause.CERTIFICATE_REJECTED);
        look();
        assertThat(lines.getLast()).contains(AT, "sahkar identity list");
    }

    @Test
    void whatACoordinatorSaysIsToldInItsWords() {
        missed(false).onDetached(AT, "its answers are garbled", DetachCause.REFUSED);
        look();
        assertThat(lines).singleElement().asString().contains(AT, "its answers are garbled");
    }

    @Test
    void oneThatStaysAwayIsToldOfOnceAndSeldomAgain() {
        ConnectionReporter missed = missed(false);
        long end = Duration.ofMinutes(11).toMillis();
        for (now = 0; now < end; now += 4_000) {
            missed.onDetached(AT, REFUSED, DetachCause.CONNECTION_LOST);
            look();
        }
        assertThat(lines).hasSize(2);
        assertThat(lines.getLast()).contains("nothing listens there", "for 10 minutes");
    }

    @Test
    void anotherCauseIsToldAtOnceAndTheSameUnderAnotherNameIsNot() {
        ConnectionReporter missed = missed(false);
        missed.onDetached(AT, REFUSED, DetachCause.CONNECTION_LOST);
        look();
        missed.onDetached(AT, "it has not answered", DetachCause.CONNECTION_LOST);
        look();
        assertThat(lines).hasSize(1);
        found = AddressProbe.NO_RESPONSE;
        missed.onDetached(AT, "No route to host", DetachCause.CONNECTION_LOST);
        look();
        assertThat(lines).hasSize(2);
    }

    @Test
    void oneThatIsBackBeforeItWasLookedForIsNotWorthALine() {
        ConnectionReporter missed = missed(false);
        missed.onDetached(AT, REFUSED, DetachCause.CONNECTION_LOST);
        missed.onAttached(AT);
        look();
        assertThat(lines).isEmpty();
        missed.onDetached(AT, REFUSED, DetachCause.CONNECTION_LOST);
        look();
        assertThat(lines).as("lost again").hasSize(1);
    }
}
