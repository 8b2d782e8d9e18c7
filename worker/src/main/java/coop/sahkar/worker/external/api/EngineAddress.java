package coop.sahkar.worker.external.api;

import java.net.URI;

/**
 * Where an external engine listens. Only the donor chooses it.
 *
 * @param url the server's root, without {@code /v1} or a final slash
 * @param key the engine's API key, which is sent nowhere else; empty for none
 */
public record EngineAddress(URI url, String key) {
    @Override
    public String toString() {
        return url.toString();
    }
}
