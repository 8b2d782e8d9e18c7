package coop.sahkar.coordinator.control;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.FakeLog;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.proto.v1.GetCheckpointRequest;
import coop.sahkar.proto.v1.GetCheckpointResponse;
import io.grpc.stub.StreamObserver;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RecordServiceTest {
    @Test
    void aLaggingFollowerCatchesUpBeforeItReportsAShorterRecord(@TempDir Path folder) {
        FakeLog log = new FakeLog();
        log.raiseFeatureLevel();
        PoolState old = log.state();
        log.propose(
                new Command.ChangePolicy(
                        List.of(new Command.Setting("anonymous", "off")), List.of()));
        log.staleState = old;
        RecordService service = new RecordService(log, TicketSigner.open(folder.resolve("key")));
        List<Integer> sizes = new ArrayList<>();
        var collector =
                new StreamObserver<GetCheckpointResponse>() {
                    @Override
                    public void onNext(GetCheckpointResponse response) {
                        sizes.add(response.getCheckpoint().getSize());
                    }

                    @Override
                    public void onError(Throwable failure) {
                        throw new AssertionError(failure);
                    }

                    @Override
                    public void onCompleted() {}
                };

        service.getCheckpoint(GetCheckpointRequest.newBuilder().setKnownSize(1).build(), collector);
        service.getCheckpoint(GetCheckpointRequest.newBuilder().setKnownSize(2).build(), collector);
        service.getCheckpoint(GetCheckpointRequest.newBuilder().setLatest(true).build(), collector);

        assertThat(sizes).containsExactly(1, 2, 2);
    }
}
