package coop.sahkar.model.store.publish;

import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.Transport;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.List;
import java.util.function.Consumer;

/**
 * Options for publishing a model.
 *
 * @param name the model's name; empty to derive it from the file name
 * @param chatTemplate overrides the model's chat template; empty for no override
 * @param coordinators coordinator addresses as host:port; one reachable coordinator is enough
 * @param minStages the minimum number of spans; 0 for as few as fit, or {@link #KEEP_MIN_STAGES}
 * @param replace whether the model takes its name from another one, once it is ready
 * @param dropChatTemplate whether it does without the previous version's chat template override
 * @param dropProjector whether it may replace a version that reads images, although it does not
 * @param drafting its part in speculative decoding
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
        boolean replace,
        boolean dropChatTemplate,
        boolean dropProjector,
        Drafting drafting,
        List<String> sources,
        boolean serve,
        InetSocketAddress bind,
        String advertisedHost,
        int threads,
        Transport transport,
        Time time) {
    /** Keeps the setting of an already published model; otherwise uses as few spans as fit. */
    public static final int KEEP_MIN_STAGES = -1;

    /** A model's part in speculative decoding. */
    public enum Drafting {
        /** The pool chooses a new model's draft model; a published model keeps its setting. */
        UNCHANGED,
        WITHOUT_DRAFT,
        /** It only drafts for other models. */
        DRAFT_ONLY;

        public static Drafting declined(boolean withoutDraft) {
            return withoutDraft ? WITHOUT_DRAFT : UNCHANGED;
        }
    }

    public PublishOptions {
        coordinators = List.copyOf(coordinators);
        sources = List.copyOf(sources);
    }

    /** Returns options that serve on loopback, with the default name and split. */
    public static PublishOptions local(List<String> coordinators, Time time) {
        return new Builder(coordinators, time).build();
    }

    public PublishOptions withName(String newName) {
        return with(b -> b.name = newName);
    }

    public PublishOptions withChatTemplate(String newChatTemplate) {
        return with(b -> b.chatTemplate = newChatTemplate);
    }

    public PublishOptions withMinStages(int newMinStages) {
        return with(b -> b.minStages = newMinStages);
    }

    public PublishOptions withReplace(boolean newReplace) {
        return with(b -> b.replace = newReplace);
    }

    public PublishOptions withDrafting(Drafting newDrafting) {
        return with(b -> b.drafting = newDrafting);
    }

    /** Returns a copy that gives up these parts of the previous version. */
    public PublishOptions withDropped(boolean template, boolean projector) {
        return with(b -> {
            b.dropChatTemplate = template;
            b.dropProjector = projector;
        });
    }

    /** Returns a copy with other sources; {@code alsoServe} makes this process a source too. */
    public PublishOptions withSources(List<String> newSources, boolean alsoServe) {
        return with(b -> {
            b.sources = newSources;
            b.serve = alsoServe;
        });
    }

    public PublishOptions withBind(InetSocketAddress newBind, String newAdvertisedHost) {
        return with(b -> {
            b.bind = newBind;
            b.advertisedHost = newAdvertisedHost;
        });
    }

    public PublishOptions withTransport(Transport newTransport) {
        return with(b -> b.transport = newTransport);
    }

    private PublishOptions with(Consumer<Builder> change) {
        Builder builder = new Builder(coordinators, time);
        builder.name = name;
        builder.chatTemplate = chatTemplate;
        builder.minStages = minStages;
        builder.replace = replace;
        builder.dropChatTemplate = dropChatTemplate;
        builder.dropProjector = dropProjector;
        builder.drafting = drafting;
        builder.sources = sources;
        builder.serve = serve;
        builder.bind = bind;
        builder.advertisedHost = advertisedHost;
        builder.threads = threads;
        builder.transport = transport;
        change.accept(builder);
        return builder.build();
    }

    /** The components by name, with their defaults. */
    private static final class Builder {
        String name = "";
        String chatTemplate = "";
        final List<String> coordinators;
        int minStages = KEEP_MIN_STAGES;
        boolean replace;
        boolean dropChatTemplate;
        boolean dropProjector;
        Drafting drafting = Drafting.UNCHANGED;
        List<String> sources = List.of();
        boolean serve = true;
        InetSocketAddress bind = new InetSocketAddress(InetAddress.getLoopbackAddress(), 0);
        String advertisedHost = "127.0.0.1";
        int threads = Math.max(1, Runtime.getRuntime().availableProcessors() / 2);
        Transport transport = Transport.OPEN;
        final Time time;

        Builder(List<String> coordinators, Time time) {
            this.coordinators = coordinators;
            this.time = time;
        }

        PublishOptions build() {
            return new PublishOptions(
                    name,
                    chatTemplate,
                    coordinators,
                    minStages,
                    replace,
                    dropChatTemplate,
                    dropProjector,
                    drafting,
                    sources,
                    serve,
                    bind,
                    advertisedHost,
                    threads,
                    transport,
                    time);
        }
    }
}
