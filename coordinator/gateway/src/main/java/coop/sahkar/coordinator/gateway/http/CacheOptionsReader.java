package coop.sahkar.coordinator.gateway.http;

import coop.sahkar.coordinator.accounts.CacheOptions;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.proto.Sha256;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import tools.jackson.databind.node.ObjectNode;

/** Reads the parameters that separate or disable caching, for every API. */
final class CacheOptionsReader {
    /** vLLM and OpenAI define these to keep an application's users from probing its cache. */
    private static final List<String> SALTS = List.of("cache_salt", "prompt_cache_key");

    /** Ollama's and llama-server's objects for further parameters. */
    private static final List<String> NESTED = List.of("options", "extra_params");

    private CacheOptionsReader() {}

    /**
     * Combines all values, so that none can weaken another.
     *
     * @throws InvalidRequestException if a value has the wrong type
     */
    static CacheOptions read(JsonFields request) {
        List<JsonFields> objects = new ArrayList<>(List.of(request));
        for (String name : NESTED) {
            if (request.get(name) instanceof ObjectNode nested) {
                objects.add(new JsonFields(nested));
            }
        }
        StringBuilder salt = new StringBuilder();
        boolean enabled = true;
        for (JsonFields fields : objects) {
            enabled &= fields.flag("cache_prompt", true);
            for (String name : SALTS) {
                String value = fields.text(name, "");
                if (!value.isEmpty()) {
                    // A digest has a fixed length, so cache keys stay small and unambiguous.
                    salt.append(name).append(Sha256.hexOf(value.getBytes(StandardCharsets.UTF_8)));
                }
            }
        }
        return new CacheOptions(salt.toString(), enabled);
    }
}
