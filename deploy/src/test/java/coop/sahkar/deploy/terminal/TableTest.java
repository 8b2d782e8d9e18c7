package coop.sahkar.deploy.terminal;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

class TableTest {
    private final Table table = new Table("WORKER", "AT", "STATE");

    @Test
    void columnsAreAligned() {
        table.row("w1", "10.0.0.1:7400", "serving");
        String text =
                """
                WORKER  AT             STATE
                w1      10.0.0.1:7400  serving
                """;
        assertThat(table).hasToString(text);
        assertThat(table.toString(30)).isEqualTo(text);
    }

    @Test
    void aNarrowTerminalGetsOneCellPerLine() {
        table.row("w1", "10.0.0.1:7400", "serving");
        table.row("w2", "10.0.0.2:7400", "");
        assertThat(table.toString(29))
                .isEqualTo(
                        """
                        w1
                          AT      10.0.0.1:7400
                          STATE   serving
                        w2
                          AT      10.0.0.2:7400
                          STATE
                        """);
    }
}
