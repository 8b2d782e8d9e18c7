package coop.sahkar.deploy.lab.simulate;

import coop.sahkar.coordinator.replay.ReplaySchedule;
import coop.sahkar.coordinator.replay.ReplayVerdict;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.governance.Moderation;
import coop.sahkar.proto.Margins;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/**
 * The replays of one gateway in a {@link FaultyDonorSimulation}, with the production schedule and
 * verdict. Only the margins are a model: the largest for a wrong response, and none otherwise.
 */
final class SimulatedReplays {
    private static final ReplayVerdict.Output OUTPUT =
            new ReplayVerdict.Output(0, 0, "", "", true, Set.of(""));

    final ReplaySchedule schedule;
    private final ReplaySchedule.Size size;
    private int count;

    SimulatedReplays(SeededRandom random, ReplaySchedule.Size size) {
        this.schedule = new ReplaySchedule(random.generator().split());
        this.size = size;
    }

    /** Decides about a response, and returns the command that stores its replay's finding. */
    Optional<Command> onEnded(
            ReplayVerdict.Guests guests,
            boolean wrong,
            String caller,
            boolean reported,
            long nowMillis) {
        if (guests.all().isEmpty()) {
            schedule.onServed(size);
            return Optional.empty();
        }
        if (schedule.select(guests.all(), size).isEmpty()
                && !(reported && schedule.selectReported(size).isPresent())) {
            return Optional.empty();
        }
        String id = "replay-" + ++count;
        List<Float> margins = Collections.nCopies(size.completionTokens(), wrong ? Margins.MAX : 0);
        ReplayVerdict verdict = ReplayVerdict.of(guests, OUTPUT, OUTPUT, margins);
        schedule.onVerdict(verdict);
        return verdict.finding()
                .map(finding ->
                        new Command.ReportResponse(
                                new Moderation.Report(
                                        id, caller, finding, verdict.donors(), nowMillis)));
    }

    /** The batched rows of all replays. */
    double rows() {
        return count * size.replayRows();
    }
}
