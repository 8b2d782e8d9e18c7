package coop.sahkar.deploy.cli.member;

import coop.sahkar.base.HumanFormat;
import coop.sahkar.deploy.cli.connect.PoolHttp;
import coop.sahkar.deploy.terminal.TerminalText;
import java.util.Map;
import tools.jackson.databind.JsonNode;

/** The caller's public name and application for membership, as the pool reports them. */
record OwnProfile(JsonNode json) {
    private static final String PUBLIC_NAME = "/v1/account/public-name";
    private static final String APPLICATION = "/v1/account/application";

    /** Sets the public name, or removes it for {@code off}; an empty one changes nothing. */
    static OwnProfile setPublicName(PoolHttp pool, String name) {
        if (name.isBlank()) {
            return new OwnProfile(pool.get("/v1/account"));
        }
        return new OwnProfile(
                name.strip().equalsIgnoreCase("off")
                        ? pool.delete(PUBLIC_NAME)
                        : pool.post(PUBLIC_NAME, Map.of("name", name)));
    }

    static OwnProfile apply(PoolHttp pool, String text) {
        return new OwnProfile(pool.post(APPLICATION, Map.of("text", text)));
    }

    static OwnProfile withdrawApplication(PoolHttp pool) {
        return new OwnProfile(pool.delete(APPLICATION));
    }

    String publicName() {
        return json.hasNonNull("public_name")
                ? "Anyone sees your credits under the name %s; 'sahkar member public-name off' removes it."
                        .formatted(TerminalText.escape(json.path("public_name").asString("")))
                : "You have no public name; 'sahkar member public-name NAME' sets one.";
    }

    String application() {
        return json.hasNonNull("application")
                ? "Your application for membership is open until %s; 'sahkar member cancel-application' withdraws it."
                        .formatted(
                                HumanFormat.timestamp(
                                        1_000 * json.at("/application/expires_at").asLong(0)))
                : "You have no open application; if you lend a machine, 'sahkar member apply TEXT' files one.";
    }
}
