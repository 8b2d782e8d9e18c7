package coop.sahkar.coordinator.control.models;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.FakeLog;
import coop.sahkar.coordinator.placement.PlanInput;
import coop.sahkar.coordinator.placement.PlanWorker;
import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.model.capacity.Candidate;
import coop.sahkar.model.capacity.WellKnownModels;
import coop.sahkar.proto.LlamaRelease;
import coop.sahkar.proto.v1.ModelFit;
import coop.sahkar.proto.v1.PoolStatus;
import coop.sahkar.testing.ManualTime;
import java.time.Instant;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class ModelFitsTest {
    private static final long GIB = 1L << 30;

    private final ManualTime time = new ManualTime(Instant.EPOCH, 1);
    private final List<PlanWorker> workers = new ArrayList<>();
    private final PoolStatus.Builder status = PoolStatus.newBuilder();
    private final FakeLog log = new FakeLog();
    private final ModelFits fits =
            new ModelFits(
                    log,
                    () ->
                            Optional.of(
                                    new PlanInput(
                                            workers,
                                            List.of(),
                                            List.of(),
                                            Placement.EMPTY,
                                            4096,
                                            256)),
                    status::build,
                    time);

    @AfterEach
    void close() {
        fits.close();
    }

    private void join(int count) {
        for (int i = 0; i < count; i++) {
            workers.add(
                    new PlanWorker(
                            "w%04d".formatted(workers.size()),
                            24 * GIB,
                            40 * GIB,
                            LlamaRelease.V0_9));
            status.addWorkersBuilder().setPresent(true).getHelloBuilder().setMemoryBytes(24 * GIB);
        }
    }

    private ModelFit listed(String name) {
        return fits.list().join().getWellKnownList().stream()
                .filter(fit -> fit.getName().equals(name))
                .findFirst()
                .orElseThrow();
    }

    @Test
    void theDonorsThatAnEstimateAssumesMakeTheModelFit() {
        join(1);
        ModelFit before = listed("gpt-oss-120b");
        assertThat(before.getContextTokens()).isZero();
        assertThat(before.getNeededBytes() - before.getMissingBytes()).isEqualTo(24 * GIB);
        assertThat(before.getTokensPerSecond())
                .as("only active experts are read")
                .isGreaterThan(3 * listed("Llama-3.3-70B-Instruct").getTokensPerSecond());

        join(before.getAddedDonors() - 1);
        assertThat(listed("gpt-oss-120b").getMissingBytes()).isPositive();
        join(1);

        ModelFit after = listed("gpt-oss-120b");
        assertThat(after.getContextTokens()).isEqualTo(before.getWantedContext());
        assertThat(after.getMissingBytes()).isZero();
        assertThat(after.getDownloadSeconds()).isBetween(600.0, 1_200.0);
    }

    @Test
    void draftsRaiseTheSpeedBetweenHomesOnly() {
        Candidate model = WellKnownModels.find("gpt-oss-120b").orElseThrow();
        join(1);
        double plainHomes = fits.fit(model, 0).join().getTokensPerSecond();
        join(7);
        double plainLan = fits.fit(model, 0).join().getTokensPerSecond();

        log.propose(
                new Command.AnnounceCoordinator(
                        new CoordinatorRecord("c1", "c1:1", FeatureLevel.SUPPORTED, "k1")));
        log.propose(new Command.RaiseLevel(FeatureLevel.SUPPORTED));

        assertThat(fits.fit(model, 0).join().getTokensPerSecond()).isEqualTo(plainLan);
        workers.subList(1, workers.size()).clear();
        ModelFit drafted = fits.fit(model, 0).join();
        assertThat(drafted.getAddedDraftLicence()).isEqualTo("apache-2.0");
        assertThat(drafted.getTokensPerSecond()).isBetween(1.2 * plainHomes, plainLan);
    }

    @Test
    void theListIsPlannedAgainOnlyAfterAChange() {
        join(1);
        assertThat(fits.list().join()).isSameAs(fits.list().join());
    }
}
