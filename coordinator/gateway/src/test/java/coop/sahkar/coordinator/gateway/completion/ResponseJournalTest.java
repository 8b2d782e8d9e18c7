package coop.sahkar.coordinator.gateway.completion;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.gateway.completion.ResponseJournal.Entry;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class ResponseJournalTest {
    private static final long MINUTE = 60_000;

    @TempDir private Path folder = Path.of("");

    private ResponseJournal journal() {
        return new ResponseJournal(folder.resolve("responses"));
    }

    private static Entry at(long minute) {
        return new Entry(
                minute * MINUTE, "caller", "r" + minute, List.of("acct-1", "worker/a b,ü"));
    }

    @Test
    void keepsTheLastHourAcrossRestartsAndCutOffLines() throws IOException {
        ResponseJournal first = journal();
        List.of(at(10), at(70), at(110), at(125)).forEach(first::append);
        Files.writeString(
                folder.resolve("responses.0"), "\n7560000 caller r", StandardOpenOption.APPEND);

        ResponseJournal second = journal();
        assertThat(second.read(135 * MINUTE)).containsExactly(at(110), at(125));
        second.append(at(140));

        assertThat(journal().read(150 * MINUTE)).containsExactly(at(110), at(125), at(140));
        assertThat(Files.readString(folder.resolve("responses.0"))).doesNotContain("r10 ");
        assertThat(journal().read(300 * MINUTE)).isEmpty();
        assertThat(folder).isEmptyDirectory();
    }
}
