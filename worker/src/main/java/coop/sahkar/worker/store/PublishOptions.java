package coop.sahkar.worker.store;

import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.List;

/**
 * How a model is published.
 *
 * @param name what it shall be called; empty: made of the file's name
 * @param chatTemplate instead of the one that the model brings; empty: that one
 * @param coordinators where the pool is reached, host:port each; one that answers is enough
 * @param minStages cut it into at least so many spans; 0: as few as fit; {@link #AS_BEFORE}
 * @param sources further places where the same file can be had by byte range
 * @param serve whether this process serves the file to workers
 * @param bind where it listens for them; port 0 picks one
 * @param advertisedHost host that workers reach this process under
 * @param threads threads that digest the file
 * @param transport how coordinators are told, and workers served
 * @param time the clock of retries, and the factor for the deadlines of calls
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
    /** Cut as it was, if it is published already; else into as few spans as fit. */
    public static final int AS_BEFORE = -1;

    public PublishOptions {
        coordinators = List.copyOf(coordinators);
        sources = List.copyOf(sources);
    }

    /** Serves on loopback, named after the file, cut as the pool likes. */
    public static PublishOptions local(List<String> coordinators, Time time) {
        return new PublishOptions(
                "",
                "",
                coordinators,
                AS_BEFORE,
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

    /** With another chat template than the model's own. */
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

    /** With other places to fetch from; {@code alsoServe} says whether this process is one too. */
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

    /** Listening elsewhere than on loopback. */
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

    /** Telling coordinators and serving workers otherwise. */
    public PublishOptions with(Transport other) {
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
                other,
                time);
    }
}
