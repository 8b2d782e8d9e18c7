package coop.sahkar.deploy.cli.connect;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.install.Advice;
import coop.sahkar.deploy.cli.support.Endpoint;
import java.util.List;
import picocli.CommandLine.Option;

/** The explicit opt-in that is required to listen in plaintext on a non-loopback address. */
public final class ExposeOption {
    @Option(
            names = "--expose-without-encryption",
            description = {
                "Allow --listen with an address that other machines can reach, although this node has not joined a co-operative ('sahkar identity').",
                "Anyone on the network path can then read prompts and responses, and anyone who can connect can use the pool."
            })
    private boolean allowed;

    /**
     * Checks plaintext listen addresses.
     *
     * @throws CommandFailure if one is reachable from other machines without the opt-in
     */
    public void check(List<Endpoint> endpoints) {
        check(endpoints, false);
    }

    /**
     * Checks a node's listen address; the error mentions it if the address comes from the previous
     * start.
     */
    public void check(SavedAddresses addresses, boolean encrypted) {
        try {
            check(List.of(addresses.listen()), encrypted);
        } catch (CommandFailure failure) {
            if (!addresses.restored()) {
                throw failure;
            }
            throw new CommandFailure(
                    failure.exitCode(),
                    "%s The address is from its previous start; --listen 127.0.0.1:%d restricts it to this machine."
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
    public void check(List<Endpoint> endpoints, boolean encrypted) {
        for (Endpoint endpoint : endpoints) {
            endpoint.requireLocal();
            if (!allowed && !encrypted && !endpoint.isLoopback()) {
                throw new CommandFailure(
                        ExitCode.USAGE,
                        "%s can be reached from other machines and is not encrypted: anyone on the network path could read prompts and responses. %s, or add --expose-without-encryption if you trust your network."
                                .formatted(endpoint, Advice.ENCRYPT.text()));
            }
        }
    }
}
