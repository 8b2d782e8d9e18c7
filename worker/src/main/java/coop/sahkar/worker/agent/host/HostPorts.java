package coop.sahkar.worker.agent.host;

import coop.sahkar.model.store.piece.ShardKey;
import coop.sahkar.worker.head.RouteProvider;
import coop.sahkar.worker.headservice.HeadHost;
import coop.sahkar.worker.ring.SessionDirectory;
import coop.sahkar.worker.stage.Links;

/**
 * The collaborators of a {@link ShardHost}.
 *
 * @param loader loads shards into memory
 * @param links connections to other workers
 * @param cache the stages' boundary logs and disk tier
 * @param directory where other workers' links look up stages
 * @param heads where generations look up heads
 * @param rerouting requests replacement routes for heads
 * @param onChange called on the host's thread after every change; must not block
 * @param onStuck called if a stage cannot be stopped, which only a new process remedies
 */
public record HostPorts(
        StageLoader loader,
        Links links,
        WorkerCache cache,
        SessionDirectory directory,
        HeadRegistry heads,
        RouteProvider rerouting,
        Runnable onChange,
        Runnable onStuck) {

    /** Registers heads so that generations can start on them. */
    public interface HeadRegistry {
        void register(HostedHead head);

        void register(ShardKey key, HeadHost.HeadModel head);

        void unregister(ShardKey key);
    }
}
