package coop.sahkar.coordinator.audit;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.FakeLog;
import coop.sahkar.coordinator.Fixtures;
import coop.sahkar.coordinator.liveness.CheckBoard;
import coop.sahkar.coordinator.liveness.LeaseTable;
import coop.sahkar.coordinator.liveness.Liveness;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.proto.Span;
import java.util.List;
import java.util.Random;
import java.util.concurrent.atomic.AtomicLong;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class LayerAuditorTest {
    @ParameterizedTest
    @CsvSource({"0, 60000", "2, 60000", "5, 60000", "2, 0"})
    void aWorkerThatFailsItsSelfTestHasToPassThatLayer(int layer, String auditInterval) {
        List<String> workers = List.of("a1", "b1", "c1");
        FakeLog log = new FakeLog();
        log.raiseFeatureLevel();
        log.propose(new Command.PublishModel(Fixtures.model("m", 6), List.of("http://h/f"), 0, 1));
        workers.forEach(
                id -> log.propose(new Command.RegisterWorker(Fixtures.worker(id, 1 << 20, 1))));
        Command.Setting audits = new Command.Setting("pool.audit_interval_millis", auditInterval);
        assertThat(log.propose(new Command.ChangePolicy(List.of(audits), List.of()))).isEmpty();
        AtomicLong now = new AtomicLong();
        Liveness liveness = new Liveness(log, new LeaseTable(0), now::get);
        LayerAuditor auditor = new LayerAuditor(liveness, new AuditCounts(), new Random(1));
        String finding =
                "a self-test against its earlier results found a difference of 50 % in layer "
                        + layer
                        + " of m";

        for (int step = 0; step < 10 && liveness.checks().tasks("b1").isEmpty(); step++) {
            now.addAndGet(60_000);
            for (String worker : workers) {
                var _ = liveness.leases().attached(worker, now.get());
            }
            auditor.tick(log.state(), now.get()).forEach(log::propose);
            liveness.checks().onReport("b1", finding, List.of(), CheckBoard.Findings.NONE);
        }

        assertThat(log.state().members().excluded().keySet()).containsExactly("b1");
        assertThat(liveness.checks().tasks("b1"))
                .extracting(task -> task.layers().span())
                .containsExactly(new Span(layer, layer + 1));
    }
}
