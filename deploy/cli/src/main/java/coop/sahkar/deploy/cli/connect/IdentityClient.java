package coop.sahkar.deploy.cli.connect;

import coop.sahkar.base.HumanFormat;
import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.deploy.cli.support.Json;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.proto.SpokenStatus;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.v1.CaKeyGrpc;
import coop.sahkar.proto.v1.IdentityGrpc;
import coop.sahkar.proto.v1.ListNodesReply;
import coop.sahkar.proto.v1.ListNodesRequest;
import coop.sahkar.proto.v1.NodeReference;
import coop.sahkar.proto.v1.ShareCaKeyReply;
import coop.sahkar.proto.v1.ShareCaKeyRequest;
import coop.sahkar.proto.v1.TokenReply;
import coop.sahkar.proto.v1.TokenRequest;
import io.grpc.Channel;
import io.grpc.stub.AbstractStub;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/**
 * An operator's client for the coordinators' identity service: join tokens, nodes and revocation.
 */
public record IdentityClient(List<CoordinatorAddress> coordinators, NodeMembership identity) {
    private static final int TIMEOUT_SECONDS = 15;

    /** Issues a join token and returns its text form. */
    public String issueToken(Role role, int uses, int minutes) {
        TokenRequest request =
                TokenRequest.newBuilder()
                        .setRole(role.toWire())
                        .setUses(uses)
                        .setMinutes(minutes)
                        .build();
        TokenReply reply = call(stub -> stub.issueToken(request));
        JoinToken token =
                JoinToken.of(
                        reply.getCoordinatorsList(),
                        identity.credentials().orElseThrow().authority(),
                        reply.getSecret().toByteArray(),
                        role);
        return token.text();
    }

    public ListNodesReply list() {
        return call(stub -> stub.list(ListNodesRequest.getDefaultInstance()));
    }

    public static String text(ListNodesReply reply) {
        Table nodes = new Table("NODE", "JOINED", "KEY");
        reply.getNodesList()
                .forEach(node ->
                        nodes.row(
                                nodeName(node.getNode()),
                                HumanFormat.timestamp(node.getJoinedAtMillis()),
                                HexFormat.of().formatHex(node.getKeyHash().toByteArray())));
        StringBuilder text = new StringBuilder(nodes.toString());
        reply.getTokensList()
                .forEach(token ->
                        text.append(
                                "A join token admits %d more with role %s until %s.%n"
                                        .formatted(
                                                token.getUsesLeft(),
                                                Role.fromWire(token.getRole()).word(),
                                                HumanFormat.timestamp(
                                                        token.getExpiresAtMillis()))));
        if (reply.getRevoked() > 0) {
            text.append("Revoked and not yet expired: %d.%n".formatted(reply.getRevoked()));
        }
        return text.toString();
    }

    public static Map<String, Object> fields(ListNodesReply reply) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put(
                "nodes",
                reply.getNodesList().stream()
                        .map(node ->
                                Json.object(
                                        "node",
                                        nodeName(node.getNode()),
                                        "joined_at",
                                        HumanFormat.timestamp(node.getJoinedAtMillis())))
                        .toList());
        fields.put(
                "tokens",
                reply.getTokensList().stream()
                        .map(token ->
                                Json.object(
                                        "role",
                                        Role.fromWire(token.getRole()).word(),
                                        "uses_left",
                                        token.getUsesLeft(),
                                        "ends_at",
                                        HumanFormat.timestamp(token.getExpiresAtMillis())))
                        .toList());
        fields.put("revoked", reply.getRevoked());
        return fields;
    }

    private static String nodeName(NodeReference node) {
        return Role.fromWire(node.getRole()).word() + "/" + node.getId();
    }

    public void revoke(Role role, String id, String reason) {
        NodeReference node =
                NodeReference.newBuilder()
                        .setRole(role.toWire())
                        .setId(id)
                        .setReason(reason)
                        .build();
        var _ = call(stub -> stub.revoke(node));
    }

    /** Turns on the replication of the CA key, and returns its progress. */
    public ShareCaKeyReply shareKey() {
        return call(
                CaKeyGrpc::newBlockingStub,
                stub -> stub.share(ShareCaKeyRequest.getDefaultInstance()));
    }

    private <A> A call(Function<IdentityGrpc.IdentityBlockingStub, A> rpc) {
        return call(IdentityGrpc::newBlockingStub, rpc);
    }

    private <S extends AbstractStub<S>, A> A call(Function<Channel, S> stubs, Function<S, A> rpc) {
        return PoolCalls.callFirst(
                coordinators,
                identity.transport(),
                channel ->
                        rpc.apply(
                                stubs.apply(channel)
                                        .withDeadlineAfter(TIMEOUT_SECONDS, TimeUnit.SECONDS)),
                (address, status) ->
                        "The coordinator at %s rejected the request: %s."
                                .formatted(address, SpokenStatus.of(status)));
    }
}
