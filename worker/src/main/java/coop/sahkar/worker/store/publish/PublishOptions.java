package coop.sahkar.worker.store.publish;

import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.List;

/**
 * Options for publishing a model.
 *
 * @param name the model's name; empty to derive it from the file name
 * @param chatTemplate overrides the model's chat template; empty for no override
 * @param coordinators coordinator addresses as host:port; one reachable coordinator is enough
 * @param minStages the minimum number of spans; 0 for as few as fit, or {@link #KEEP_MIN_STAGES}
 * @param sources additional addresses that serve the same file by byte range
 * @param serve whether this process serves the file to workers
 * @param bind the listen address for serving; port 0 picks a free port
 * @param advertisedHost the host under which workers reach this process
 * @param threads the number of hashing threads
 * @param transport used for connections to coordinators and from workers
 * @param time the clock for retries and the timeout factor for call deadlines
 */
public record PublishOptions(
        String name,
        String chatTemplate,
        List<String> coordinators,
        int minStages,
        List<String> sources,
        boolean serve,
        InetSocketAddress bind,
        String advertisedHost,
        int threads,
        Transport transport,
        Time time) {
    /** Keeps the setting of an already published model; otherwise uses as few spans as fit. */
    public static final int KEEP_MIN_STAGES = -1;

    public PublishOptions {
        coordinators = List.copyOf(coordinators);
        sources = List.copyOf(sources);
    }

    /** Returns options that serve on loopback, with the default name and split. */
    public static PublishOptions local(List<String> coordinators, Time time) {
        return new PublishOptions(
                "",
                "",
                coordinators,
                KEEP_MIN_STAGES,
                List.of(),
                true,
                new InetSocketAddress(InetAddress.getLoopbackAddress(), 0),
                "127.0.0.1",
                Math.max(1, Runtime.getRuntime().availableProcessors() / 2),
                Transport.OPEN,
                time);
    }

    public PublishOptions withName(String newName) {
        return new PublishOptions(
                newName,
                chatTemplate,
                coordinators,
                minStages,
                sources,
                serve,
                bind,
                advertisedHost,
                threads,
                transport,
                time);
    }

    public PublishOptions withChatTemplate(String newChatTemplate) {
        return new PublishOptions(
                name,
                newChatTemplate,
                coordinators,
                minStages,
                sources,
                serve,
                bind,
                advertisedHost,
                threads,
                transport,
                time);
    }

    public PublishOptions withMinStages(int newMinStages) {
        return new PublishOptions(
                name,
                chatTemplate,
                coordinators,
                newMinStages,
                sources,
                serve,
                bind,
                advertisedHost,
                threads,
                transport,
                time);
    }

    /** Returns a copy with other sources; {@code alsoServe} makes this process a source too. */
    public PublishOptions withSources(List<String> newSources, boolean alsoServe) {
        return new PublishOptions(
                name,
                chatTemplate,
                coordinators,
                minStages,
                newSources,
                alsoServe,
                bind,
                advertisedHost,
                threads,
                transport,
                time);
    }

    public PublishOptions withBind(InetSocketAddress newBind, String newAdvertisedHost) {
        return new PublishOptions(
                name,
                chatTemplate,
                coordinators,
                minStages,
                sources,
                serve,
                newBind,
                newAdvertisedHost,
                threads,
                transport,
                time);
    }

    public PublishOptions withTransport(Transport newTransport) {
        return new PublishOptions(
                name,
                chatTemplate,
                coordinators,
                minStages,
                sources,
                serve,
                bind,
                advertisedHost,
                threads,
                newTransport,
                time);
    }
}
