package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/**
 * Clients from npm; {@code src/test/npm/clients.mjs} says what they do. They skip, loudly, where
 * there is no Node.js 20 with npm, or where the packages cannot be had.
 */
final class NpmCases {
    private static final NpmFolder PLACE = new NpmFolder("npm");
    private static final ObjectMapper JSON = new ObjectMapper();

    private NpmCases() {}

    /** What they got done with a pool, as cases that throw for what they did not. */
    static List<ClientCase> all(Pool pool) throws Exception {
        if (!PLACE.installed(List.of("clients.mjs"), "the clients from npm")) {
            return List.of();
        }
        String model = pool.model().substring(0, pool.model().indexOf('@'));
        List<ClientCase> cases = new ArrayList<>();
        for (String line : PLACE.run("node", "clients.mjs", "http://" + pool.address(), model)) {
            JsonNode told = JSON.readTree(line);
            List<String> shows = new ArrayList<>();
            told.get("shows").forEach(shown -> shows.add(shown.stringValue()));
            cases.add(
                    new ClientCase(
                            told.get("client").stringValue(),
                            told.get("endpoint").stringValue(),
                            shows,
                            () -> assertThat(told.get("error").asString("")).isEmpty()));
        }
        assertThat(cases).as("results of the npm clients").isNotEmpty();
        return cases;
    }
}
