package coop.sahkar.deploy.cli;

import coop.sahkar.client.CoordinatorAddress;
import coop.sahkar.deploy.terminal.HumanFormat;
import coop.sahkar.deploy.terminal.Table;
import coop.sahkar.proto.tls.JoinToken;
import coop.sahkar.proto.tls.Role;
import coop.sahkar.proto.v1.IdentityGrpc;
import coop.sahkar.proto.v1.ListNodesReply;
import coop.sahkar.proto.v1.ListNodesRequest;
import coop.sahkar.proto.v1.NodeReference;
import coop.sahkar.proto.v1.TokenReply;
import coop.sahkar.proto.v1.TokenRequest;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.function.Function;

/** What operators ask coordinators about members. */
record IdentityClient(List<CoordinatorAddress> coordinators, NodeMembership own) {
    private static final int TIMEOUT_SECONDS = 15;

    /** The text of a new token. */
    String token(Role role, int uses, int minutes) {
        TokenRequest request =
                TokenRequest.newBuilder()
                        .setRole(role.toWire())
                        .setUses(uses)
                        .setMinutes(minutes)
                        .build();
        TokenReply reply = ask(stub -> stub.issueToken(request));
        JoinToken token =
                JoinToken.of(
                        reply.getCoordinatorsList(),
                        own.credentials().orElseThrow().authority(),
                        reply.getSecret().toByteArray(),
                        role);
        return token.text();
    }

    ListNodesReply list() {
        return ask(stub -> stub.list(ListNodesRequest.getDefaultInstance()));
    }

    static String text(ListNodesReply members) {
        Table nodes = new Table("NODE", "JOINED", "KEY");
        members.getNodesList()
                .forEach(node ->
                        nodes.row(
                                name(node.getNode()),
                                HumanFormat.moment(node.getJoinedAtMillis()),
                                HexFormat.of().formatHex(node.getKeyHash().toByteArray())));
        StringBuilder text = new StringBuilder(nodes.toString());
        members.getTokensList()
                .forEach(token ->
                        text.append(
                                "A token lets in %d more as %s until %s.%n"
                                        .formatted(
                                                token.getUsesLeft(),
                                                Role.fromWire(token.getRole()).word(),
                                                HumanFormat.moment(token.getExpiresAtMillis()))));
        if (members.getRevoked() > 0) {
            text.append("Revoked and not yet expired: %d.%n".formatted(members.getRevoked()));
        }
        return text.toString();
    }

    static Map<String, Object> fields(ListNodesReply members) {
        Map<String, Object> fields = new LinkedHashMap<>();
        fields.put(
                "nodes",
                members.getNodesList().stream()
                        .map(node ->
                                Json.object(
                                        "node",
                                        name(node.getNode()),
                                        "joined_at",
                                        HumanFormat.moment(node.getJoinedAtMillis())))
                        .toList());
        fields.put(
                "tokens",
                members.getTokensList().stream()
                        .map(token ->
                                Json.object(
                                        "role",
                                        Role.fromWire(token.getRole()).word(),
                                        "uses_left",
                                        token.getUsesLeft(),
                                        "ends_at",
                                        HumanFormat.moment(token.getExpiresAtMillis())))
                        .toList());
        fields.put("revoked", members.getRevoked());
        return fields;
    }

    private static String name(NodeReference node) {
        return Role.fromWire(node.getRole()).word() + "/" + node.getId();
    }

    void revoke(Role role, String id) {
        NodeReference node = NodeReference.newBuilder().setRole(role.toWire()).setId(id).build();
        var _ = ask(stub -> stub.revoke(node));
    }

    private <A> A ask(Function<IdentityGrpc.IdentityBlockingStub, A> question) {
        return PoolCalls.first(
                coordinators,
                own.transport(),
                channel ->
                        question.apply(
                                IdentityGrpc.newBlockingStub(channel)
                                        .withDeadlineAfter(TIMEOUT_SECONDS, TimeUnit.SECONDS)),
                (address, said) ->
                        "The coordinator at %s refuses: %s."
                                .formatted(address, said.getDescription()));
    }
}
