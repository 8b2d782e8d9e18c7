package coop.sahkar.coordinator.control.tunnel;

import coop.sahkar.base.net.AddressScope;
import coop.sahkar.coordinator.control.PeerOrigin;
import coop.sahkar.coordinator.state.ModelRecord;
import coop.sahkar.proto.RelayEndpoint;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Predicate;
import java.util.function.Supplier;

/** Selects the published sources of a model that a particular worker can use. */
public final class ModelSources {
    private static final String NODE_SCHEME = "sahkar://";

    private final Function<String, Optional<PublisherOffer>> offers;
    private final Supplier<List<String>> relays;
    private final Predicate<String> isDown;
    private volatile Predicate<String> copies = _ -> false;

    /**
     * Creates the selector.
     *
     * @param relays supplies one address of each coordinator, this one's first
     * @param isDown whether a source has failed its probes
     */
    public ModelSources(
            PublisherService publishers, Supplier<List<String>> relays, Predicate<String> isDown) {
        this(publishers::newestOffer, relays, isDown);
    }

    ModelSources(
            Function<String, Optional<PublisherOffer>> offers,
            Supplier<List<String>> relays,
            Predicate<String> isDown) {
        this.offers = offers;
        this.relays = relays;
        this.isDown = isDown;
    }

    /**
     * Returns the sources in the order that {@code AssignedShard.sources} specifies. The relays of
     * all coordinators are listed, so that a download survives the loss of one.
     */
    public List<String> of(ModelRecord model, PeerOrigin worker) {
        List<String> sources = new ArrayList<>();
        PublisherOffer offer = offers.apply(model.id()).orElse(null);
        String direct = offer == null ? "" : NODE_SCHEME + offer.endpoint();
        if (offer != null) {
            offer.endpointFor(worker).ifPresent(own -> sources.add(NODE_SCHEME + own));
            for (String relay : relays.get()) {
                sources.add(NODE_SCHEME + new RelayEndpoint(relay, offer.id()));
            }
        }
        for (String source : model.sources()) {
            if (!source.equals(direct) && isUsable(source, worker)) {
                sources.add(source);
            }
        }
        return sources;
    }

    /**
     * Like {@link #of} for a guest's worker, which gets no URL with a password, gets no query since
     * that may hold a token, and reaches a publisher through a relay.
     */
    public List<String> forGuest(ModelRecord model, PeerOrigin worker) {
        String publisher =
                offers.apply(model.id()).flatMap(offer -> offer.endpointFor(worker)).orElse("");
        return of(model, worker).stream()
                .filter(source ->
                        !source.equals(NODE_SCHEME + publisher) && !authority(source).contains("@"))
                .map(source -> source.replaceFirst("\\?[^#]*", ""))
                .toList();
    }

    /** Sets the test of whether this coordinator has a complete copy of a model, by id. */
    public void setCopies(Predicate<String> hasCopy) {
        copies = hasCopy;
    }

    public boolean hasCopy(String modelId) {
        return copies.test(modelId);
    }

    /** Checks a web server, or a publisher that has exited or does not use the relay. */
    private boolean isUsable(String source, PeerOrigin worker) {
        if (worker.scope() == AddressScope.MACHINE) {
            return true;
        }
        AddressScope scope = AddressScope.ofEndpoint(authority(source).replaceFirst(".*@", ""));
        return scope.covers(worker.scope())
                && (ModelRecord.isWebSource(source) || !isDown.test(source));
    }

    private static String authority(String source) {
        return source.split("[/?#]", 4)[2];
    }
}
