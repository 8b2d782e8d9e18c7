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
    private AddressProbe found = AddressProbe.NOTHING_LISTENS;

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
        "NO_SUCH_MACHINE, false, check --coordinator",
        "NOTHING_LISTENS, false, start it",
        "SILENCE, false, firewall",
        "STRANGER, false, check --coordinator",
        "ENCRYPTED, false, --join TOKEN",
        "OPEN, true, another folder with --data",
        "OPEN, false, has not let this worker in yet",
        "OPEN_WITHOUT_MAJORITY, false, start those that are down"
    })
    void eachCauseComesWithWhatHelps(AddressProbe who, boolean encrypted, String remedy) {
        found = who;
        missed(encrypted).missed(AT, REFUSED, DetachCause.CONNECTION_LOST);
        look();
        assertThat(lines).singleElement().asString().contains(AT, remedy);
    }

    @Test
    void certificatesAreBlamedOnlyWhenOneWasRejected() {
        found = AddressProbe.ENCRYPTED;
        ConnectionReporter missed = missed(true);
        for (String why : List.of(REFUSED, REFUSED, "it has not answered", "no leader")) {
            missed.missed(AT, why, DetachCause.CONNECTION_LOST);
            look();
        }
        assertThat(lines)
                .as("a restarting coordinator")
                .isNotEmpty()
                .noneMatch(line -> line.contains("certificate"));
        missed.missed(AT, "certificate_unknown", DetachCause.CERTIFICATE_REJECTED);
        look();
        assertThat(lines.getLast()).contains(AT, "sahkar identity list");
    }

    @Test
    void whatACoordinatorSaysIsToldInItsWords() {
        missed(false).missed(AT, "its answers are garbled", DetachCause.REFUSED);
        look();
        assertThat(lines).singleElement().asString().contains(AT, "its answers are garbled");
    }

    @Test
    void oneThatStaysAwayIsToldOfOnceAndSeldomAgain() {
        ConnectionReporter missed = missed(false);
        long end = Duration.ofMinutes(11).toMillis();
        for (now = 0; now < end; now += 4_000) {
            missed.missed(AT, REFUSED, DetachCause.CONNECTION_LOST);
            look();
        }
        assertThat(lines).hasSize(2);
        assertThat(lines.getLast()).contains("nothing listens there", "for 10 minutes");
    }

    @Test
    void anotherCauseIsToldAtOnceAndTheSameUnderAnotherNameIsNot() {
        ConnectionReporter missed = missed(false);
        missed.missed(AT, REFUSED, DetachCause.CONNECTION_LOST);
        look();
        missed.missed(AT, "it has not answered", DetachCause.CONNECTION_LOST);
        look();
        assertThat(lines).hasSize(1);
        found = AddressProbe.SILENCE;
        missed.missed(AT, "No route to host", DetachCause.CONNECTION_LOST);
        look();
        assertThat(lines).hasSize(2);
    }

    @Test
    void oneThatIsBackBeforeItWasLookedForIsNotWorthALine() {
        ConnectionReporter missed = missed(false);
        missed.missed(AT, REFUSED, DetachCause.CONNECTION_LOST);
        missed.found(AT);
        look();
        assertThat(lines).isEmpty();
        missed.missed(AT, REFUSED, DetachCause.CONNECTION_LOST);
        look();
        assertThat(lines).as("lost again").hasSize(1);
    }
}
