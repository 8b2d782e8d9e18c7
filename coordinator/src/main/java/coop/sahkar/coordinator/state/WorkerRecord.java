package coop.sahkar.coordinator.state;

import coop.sahkar.governance.ledger.AccountName;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.LlamaRelease;

/**
 * A worker's registration.
 *
 * @param id chosen at its first start and stored in its data directory
 * @param endpoint its {@code host:port} for other workers
 * @param software its Sahkar version
 * @param library its llama.cpp version
 * @param memoryBytes the memory it contributes for weights and KV cache
 * @param decodeBytesPerSecond its single-token decode throughput, in weight bytes
 * @param threads its compute threads
 * @param registeredAtMillis the Unix time of this registration
 * @param owner the self-declared ledger account that it earns for; empty for an account of its own
 * @param name the machine's display name; empty for none
 */
public record WorkerRecord(
        String id,
        String endpoint,
        String software,
        String library,
        long memoryBytes,
        long decodeBytesPerSecond,
        int threads,
        long registeredAtMillis,
        String owner,
        String name) {

    private static final int MAX_TEXT_CHARS = 256;

    /**
     * Validates ranges and lengths.
     *
     * @throws IllegalArgumentException naming the invalid field
     */
    public WorkerRecord {
        require(id.matches("[A-Za-z0-9._-]{1," + Limits.MAX_WORKER_ID + "}"), "worker_id", id);
        require(endpoint.matches("\\S+:[0-9]{1,5}"), "endpoint", endpoint);
        require(endpoint.length() <= Limits.MAX_ENDPOINT, "endpoint", "too long");
        require(software.length() <= MAX_TEXT_CHARS, "software", "too long");
        require(library.length() <= MAX_TEXT_CHARS, "library", "too long");
        require(memoryBytes >= 0, "memory_bytes", memoryBytes);
        require(decodeBytesPerSecond >= 0, "decode_bytes_per_second", decodeBytesPerSecond);
        require(AccountName.isValidOwner(owner), "owner", owner);
        require(name.matches(Limits.MACHINE_NAME), "name", name);
        require(threads >= 1 && threads <= 4096, "threads", threads);
    }

    /** Returns its llama.cpp release, which determines the models it can load. */
    public LlamaRelease release() {
        return LlamaRelease.named(library);
    }

    /** True if both records are equal apart from the registration time. */
    public boolean sameAs(WorkerRecord other) {
        return withRegisteredAt(0).equals(other.withRegisteredAt(0));
    }

    private WorkerRecord withRegisteredAt(long millis) {
        return new WorkerRecord(
                id,
                endpoint,
                software,
                library,
                memoryBytes,
                decodeBytesPerSecond,
                threads,
                millis,
                owner,
                name);
    }

    private static void require(boolean condition, String field, Object value) {
        if (!condition) {
            String text = value.toString();
            throw new IllegalArgumentException(
                    "a worker's %s cannot be \"%s\""
                            .formatted(field, text.substring(0, Math.min(80, text.length()))));
        }
    }
}
