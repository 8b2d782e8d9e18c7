package coop.sahkar.deploy.cli.worker;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.worker.agent.config.Machine;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;

class ResourceOfferTest {
    private static final long GIB = 1L << 30;
    private static final Machine SMALL = new Machine(8 * GIB, 5 * GIB, 2);

    private final List<String> notes = new ArrayList<>();

    @Test
    void anOfferThatFitsTheMachineIsUnchanged() {
        ResourceOffer requested = new ResourceOffer(7 * GIB, 4);
        assertThat(requested.clampTo(SMALL, 4, false, notes::add)).isEqualTo(requested);
        ResourceOffer unspecified = new ResourceOffer(null, null);
        assertThat(unspecified.clampTo(SMALL, 4, false, notes::add)).isEqualTo(unspecified);
        assertThat(notes).isEmpty();
    }

    @Test
    void anExcessiveOfferIsClampedAndReported() {
        ResourceOffer lent = new ResourceOffer(900 * GIB, 64).clampTo(SMALL, 4, false, notes::add);
        assertThat(lent).isEqualTo(new ResourceOffer(SMALL.defaultLentBytes(), 4));
        assertThat(notes).hasSize(2);
        assertThat(notes.get(0)).contains("8.0 GiB", "900.0 GiB", "3.5 GiB");
        assertThat(notes.get(1)).contains("4 processors", "64");
    }

    @Test
    void memoryIsNotClampedWithAGpu() {
        ResourceOffer requested = new ResourceOffer(24 * GIB, 2);
        assertThat(requested.clampTo(SMALL, 4, true, notes::add)).isEqualTo(requested);
        assertThat(notes).isEmpty();
    }
}
