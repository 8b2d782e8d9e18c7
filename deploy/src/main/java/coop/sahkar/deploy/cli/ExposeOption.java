package coop.sahkar.deploy.cli;

import java.util.List;
import picocli.CommandLine.Option;

/** The explicit opt-in that is required to listen in plaintext on a non-loopback address. */
final class ExposeOption {
    @Option(
            names = "--expose-without-encryption",
            description = {
                "Allow --listen with an address that other machines can reach, although this node has not joined a co-operative ('sahkar identity').",
                "Everyone on the way can then read prompts and answers, and everyone who can connect can use the pool."
            })
    private boolean allowed;

    /**
     * Checks plaintext listen addresses.
     *
     * @throws CommandFailure if one is reachable from other machines without the opt-in
     */
    void check(List<Endpoint> endpoints) {
        check(endpoints, false);
    }

    /**
     * Checks a node's listen address; the error mentions it if the address comes from the previous
     * start.
     */
    void check(SavedAddresses addresses, boolean encrypted) {
        try {
            check(List.of(addresses.listen()), encrypted);
        } catch (CommandFailure failure) {
            if (!addresses.restored()) {
                throw failure;
            }
            throw new CommandFailure(
                    failure.exitCode(),
                    "%s It listened there at its last start; --listen 127.0.0.1:%d keeps it to this machine."
                            .formatted(failure.getMessage(), addresses.listen().port()),
                    failure);
        }
    }

    /**
     * Checks listen addresses.
     *
     * @param encrypted whether they use TLS
     * @throws CommandFailure if a plaintext address is reachable from other machines without the
     *     opt-in
     */
    void check(List<Endpoint> endpoints, boolean encrypted) {
        for (Endpoint endpoint : endpoints) {
            endpoint.requireLocal();
            if (!allowed && !encrypted && !endpoint.isLoopback()) {
                throw new CommandFailure(
                        ExitCode.USAGE,
                        "%s can be reached from other machines, and nothing is encrypted there: everyone on the way could read prompts and answers. Found a co-operative ('sahkar coordinator init'), or join one (--join FILE), or add --expose-without-encryption if that is all right in your network."
                                .formatted(endpoint));
            }
        }
    }
}
