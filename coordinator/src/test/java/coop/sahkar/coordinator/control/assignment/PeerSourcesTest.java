package coop.sahkar.coordinator.control.assignment;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.coordinator.liveness.HeldShard;
import coop.sahkar.coordinator.liveness.WorkerPresence;
import coop.sahkar.coordinator.liveness.WorkerPresence.Reach;
import coop.sahkar.coordinator.liveness.WorkerPresence.State;
import coop.sahkar.coordinator.liveness.WorkerPresenceFixture;
import coop.sahkar.proto.Span;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

class PeerSourcesTest {
    private final List<WorkerPresence> holders = new ArrayList<>();

    @Test
    void downloadersShareTheLoadAmongTheHolders() {
        IntStream.range(0, 100).forEach(i -> holds("pc-" + i, Reach.RELAYED, 0, 10));

        Map<String, Long> named =
                IntStream.range(0, 400)
                        .boxed()
                        .flatMap(i -> sources("new-" + i).stream())
                        .collect(Collectors.groupingBy(id -> id, Collectors.counting()));

        assertThat(named.values())
                .hasSize(100)
                .allSatisfy(times -> assertThat(times).as("32 on average").isBetween(12L, 56L));
    }

    @Test
    void theOnlyHolderOfALayerIsAlwaysNamed() {
        IntStream.range(0, 100).forEach(i -> holds("pc-" + i, Reach.DIRECT, 0, 8));
        holds("rare", Reach.RELAYED, 9, 20);

        for (int i = 0; i < 20; i++) {
            assertThat(sources("new-" + i)).hasSize(PeerSources.MAX_PEERS).endsWith("rare");
        }
    }

    @Test
    void onlyOtherReachableWorkersWithWantedLayersAreNamed() {
        holds("self", Reach.DIRECT, 0, 5);
        holds("cut-off", Reach.UNREACHABLE, 0, 10);
        holds("later", Reach.DIRECT, 10, 20);
        holds("peer", Reach.RELAYED, 3, 4);

        assertThat(sources("self")).containsExactly("peer");
    }

    @Test
    void guestsDoNotCrowdOutTheMembersThatHaveTheLayers() {
        IntStream.range(0, 100).forEach(i -> holds("guest-" + i, Reach.DIRECT, 0, 10));
        holds("head", Reach.RELAYED, 0, 5);
        holds("tail", Reach.RELAYED, 5, 10);

        assertThat(sources("new").subList(0, 2)).containsExactlyInAnyOrder("head", "tail");
    }

    private List<String> sources(String downloader) {
        return PeerSources.choose(
                        downloader,
                        new HeldShard("m", new Span(0, 10)),
                        holders,
                        id -> id.startsWith("guest"))
                .stream()
                .map(WorkerPresence::workerId)
                .toList();
    }

    private void holds(String id, Reach reach, int first, int end) {
        List<HeldShard> disk = List.of(new HeldShard("m", new Span(first, end)));
        holders.add(
                WorkerPresenceFixture.of(
                        id, State.CONNECTED, 1, List.of(), 1, Map.of(), reach, "", disk, 0));
    }
}
