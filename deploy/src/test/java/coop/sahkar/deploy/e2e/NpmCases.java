package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.ObjectMapper;

/**
 * Test cases for npm clients, defined in {@code src/test/npm/clients.mjs}. Skipped with a message
 * if Node.js 26, npm or the packages are unavailable.
 */
final class NpmCases {
    private static final NpmFolder PACKAGES = new NpmFolder("npm");
    private static final ObjectMapper JSON = new ObjectMapper();

    private NpmCases() {}

    /**
     * Runs the clients against a pool, and returns one case per result; a case throws if its client
     * failed.
     */
    static List<ClientCase> all(Pool pool, LateFailureGateway failing) throws Exception {
        if (!PACKAGES.tryInstall(List.of("clients.mjs"), "the clients from npm")) {
            return List.of();
        }
        String model = pool.model().substring(0, pool.model().indexOf('@'));
        List<ClientCase> cases = new ArrayList<>();
        for (String line :
                PACKAGES.run(
                        "node", "clients.mjs", "http://" + pool.address(), model, failing.url())) {
            JsonNode result = JSON.readTree(line);
            List<String> features = new ArrayList<>();
            result.get("shows").forEach(feature -> features.add(feature.stringValue()));
            cases.add(
                    new ClientCase(
                            result.get("client").stringValue(),
                            result.get("endpoint").stringValue(),
                            features,
                            () -> assertThat(result.get("error").asString("")).isEmpty()));
        }
        assertThat(cases).as("results of the npm clients").isNotEmpty();
        return cases;
    }
}
