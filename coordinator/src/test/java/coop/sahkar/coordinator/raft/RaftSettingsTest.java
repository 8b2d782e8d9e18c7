package coop.sahkar.coordinator.raft;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.base.datafolder.Identity;
import coop.sahkar.coordinator.FreePort;
import coop.sahkar.testing.TestDefaults;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.apache.ratis.proto.RaftProtos.AppendEntriesReplyProto;
import org.apache.ratis.proto.RaftProtos.AppendEntriesRequestProto;
import org.apache.ratis.proto.RaftProtos.LogEntryProto;
import org.apache.ratis.proto.RaftProtos.MetadataProto;
import org.apache.ratis.proto.RaftProtos.RaftGroupIdProto;
import org.apache.ratis.proto.RaftProtos.RaftRpcRequestProto;
import org.apache.ratis.protocol.RaftPeerId;
import org.apache.ratis.server.RaftServer;
import org.apache.ratis.server.protocol.TermIndex;
import org.apache.ratis.server.raftlog.RaftLog;
import org.apache.ratis.server.storage.RaftStorage;
import org.apache.ratis.statemachine.impl.BaseStateMachine;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RaftSettingsTest {
    private static final int TERM = 1;
    private static final int ROUNDS = 20;

    /** A leader sends such requests after two INCONSISTENCY replies in a row. */
    @Test
    void aFollowerStoresEveryEntryOfOverlappingRequests(@TempDir Path directory)
            throws IOException {
        List<RaftNode.Address> members = new ArrayList<>();
        for (String id : List.of("follower", "leader")) {
            members.add(new RaftNode.Address(id, "127.0.0.1", FreePort.pick()));
        }
        RaftNode node = new RaftNode(Identity.DEFAULT_GROUP, members.getFirst(), members, false);
        try (RaftServer follower =
                RaftServer.newBuilder()
                        .setServerId(node.peerId())
                        .setGroup(node.initialGroup())
                        .setProperties(RaftSettings.of(node, directory.toFile(), TestDefaults.TIME))
                        .setOption(RaftStorage.StartupOption.RECOVER)
                        .setStateMachine(new BaseStateMachine())
                        .build()) {
            follower.start();
            RaftLog log = follower.getDivision(node.group()).getRaftLog();
            for (int first = 0; first < 2 * ROUNDS; first += 2) {
                var shorter = follower.appendEntriesAsync(request(node, first, 1));
                var longer = follower.appendEntriesAsync(request(node, first, 2));

                AppendEntriesReplyProto reply = longer.join();
                var _ = shorter.join();

                assertThat(reply.getMatchIndex()).isEqualTo(first + 1);
                assertThat(log.getFlushIndex()).isEqualTo(reply.getMatchIndex());
            }
        }
    }

    private static AppendEntriesRequestProto request(RaftNode to, int first, int count) {
        AppendEntriesRequestProto.Builder request =
                AppendEntriesRequestProto.newBuilder()
                        .setServerRequest(
                                RaftRpcRequestProto.newBuilder()
                                        .setRequestorId(RaftPeerId.valueOf("leader").toByteString())
                                        .setReplyId(to.peerId().toByteString())
                                        .setRaftGroupId(
                                                RaftGroupIdProto.newBuilder()
                                                        .setId(to.group().toByteString())))
                        .setLeaderTerm(TERM)
                        .setLeaderCommit(RaftLog.INVALID_LOG_INDEX);
        if (first > 0) {
            request.setPreviousLog(TermIndex.valueOf(TERM, first - 1).toProto());
        }
        for (int index = first; index < first + count; index++) {
            request.addEntries(
                    LogEntryProto.newBuilder()
                            .setTerm(TERM)
                            .setIndex(index)
                            .setMetadataEntry(MetadataProto.getDefaultInstance()));
        }
        return request.build();
    }
}
