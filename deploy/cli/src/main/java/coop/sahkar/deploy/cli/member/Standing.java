package coop.sahkar.deploy.cli.member;

import coop.sahkar.base.HumanFormat;
import coop.sahkar.deploy.cli.connect.PoolHttp;
import coop.sahkar.governance.vote.KeyApproval;
import coop.sahkar.governance.vote.Statement;
import java.util.List;
import java.util.Optional;
import tools.jackson.databind.JsonNode;

/** A member's vote and devices, as the pool reports them. */
record Standing(JsonNode json) {
    static final String PATH = "/v1/account/signing-keys";

    static Standing fetch(PoolHttp pool) {
        return new Standing(pool.get(PATH));
    }

    String name() {
        return json.path("name").asString("");
    }

    boolean votes() {
        return json.path("votes").asBoolean(false);
    }

    List<String> devices() {
        return json.path("devices").valueStream().map(JsonNode::asString).toList();
    }

    boolean has(DeviceKey key) {
        return devices().contains(key.publicKey().id());
    }

    /** A device's name, date and API keys; a missing node if they are not known. */
    JsonNode details(String deviceId) {
        return json.path("device_details").path(deviceId);
    }

    /** The id of the recovery code's key; empty if there is none. */
    String recoveryCode() {
        return json.path("recovery_code").asString("");
    }

    /** Whether the member could create a recovery code and has none. */
    boolean lacksRecoveryCode() {
        return json.has("recovery_code") && recoveryCode().isEmpty() && !devices().isEmpty();
    }

    /** The id of the latest device link's key; empty if there is none. */
    String link() {
        return json.at("/link/device").asString("");
    }

    boolean isLinkValid() {
        return json.at("/link/valid").asBoolean(false);
    }

    /** When a pending replacement of the signing keys takes effect. */
    Optional<String> replacementTime() {
        return json.hasNonNull("replacement")
                ? Optional.of(
                        HumanFormat.timestamp(
                                json.at("/replacement/effective_at").asLong(0) * 1_000))
                : Optional.empty();
    }

    /** The subject of the proposal that a pending replacement still needs. */
    Optional<String> approvalSubject() {
        return json.at("/replacement/needs_approval").asBoolean(false)
                ? Optional.of(
                        KeyApproval.subject(name(), json.at("/replacement/device").asString("")))
                : Optional.empty();
    }

    Statement next(Statement.Content content) {
        return new Statement(
                json.path("pool_id").asString(""),
                name(),
                json.path("sequence").asLong(0) + 1,
                content);
    }
}
