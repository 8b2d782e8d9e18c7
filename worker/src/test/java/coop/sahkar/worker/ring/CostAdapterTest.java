package coop.sahkar.worker.ring;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.worker.stage.HopCost;
import coop.sahkar.worker.stage.StageTimes;
import coop.sahkar.worker.stage.StageTimes.Terms;
import org.junit.jupiter.api.Test;

class CostAdapterTest {
    @Test
    void aHopArrivesAsItWasSent() {
        HopCost hop =
                new HopCost(
                        new StageTimes(new Terms(1, 2, 3), new Terms(4, 5, 6), 32, 4096, true),
                        7,
                        8,
                        9,
                        true,
                        -10);

        assertThat(CostAdapter.fromWire(CostAdapter.toWire(hop))).isEqualTo(hop);
    }

    @Test
    void nonsenseFromAPeerStillGivesFiniteTimes() {
        Terms nonsense = new Terms(Double.NaN, Double.POSITIVE_INFINITY, -1);

        HopCost hop =
                CostAdapter.fromWire(
                        CostAdapter.toWire(
                                new HopCost(
                                        new StageTimes(nonsense, nonsense, -1, 0, true),
                                        Double.NaN,
                                        -1,
                                        0,
                                        false,
                                        0)));

        assertThat(hop.times().nanos(100, 1_000) + hop.linkRowNanos() + hop.delayNanos())
                .isFinite()
                .isPositive();
        assertThat(hop.creditRows()).isOne();
    }
}
