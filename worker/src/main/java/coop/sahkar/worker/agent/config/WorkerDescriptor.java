package coop.sahkar.worker.agent.config;

import coop.sahkar.proto.ProtocolVersions;
import coop.sahkar.proto.v1.WorkerHello;
import java.security.SecureRandom;

/**
 * The identity and capabilities that a worker announces to coordinators.
 *
 * @param workerId the worker's id
 * @param endpoint the address that other workers connect to, {@code host:port}
 * @param software this program's version
 * @param library the llama.cpp release
 * @param memoryBytes the memory that the donor lends
 * @param decodeBytesPerSecond the decode speed, in weight bytes per second
 * @param threads the number of compute threads
 * @param relayMode whether connections are relayed through coordinators
 * @param owner the ledger account that receives the earnings; empty for the worker's own account
 */
public record WorkerDescriptor(
        String workerId,
        String endpoint,
        String software,
        String library,
        long memoryBytes,
        long decodeBytesPerSecond,
        int threads,
        RelayMode relayMode,
        String owner) {
    /** Identifies this process, however often it restarts its worker. */
    private static final long INSTANCE = new SecureRandom().nextLong();

    public WorkerHello hello() {
        return WorkerHello.newBuilder()
                .setProtocol(ProtocolVersions.ours())
                .setWorkerId(workerId)
                .setEndpoint(endpoint)
                .setSoftware(software)
                .setLibrary(library)
                .setMemoryBytes(memoryBytes)
                .setDecodeBytesPerSecond(decodeBytesPerSecond)
                .setThreads(threads)
                .setRelay(relayMode.toWire())
                .setOwner(owner)
                .setInstance(INSTANCE)
                .setDirectLinks(relayMode != RelayMode.ALWAYS)
                .build();
    }
}
