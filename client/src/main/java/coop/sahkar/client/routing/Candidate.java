package coop.sahkar.client.routing;

import coop.sahkar.client.provider.Offer;
import coop.sahkar.client.provider.Profile;

/**
 * A provider together with the model that it would use for a request.
 *
 * @param index the provider's position in the configured list
 * @param profile the provider's description
 * @param offer the model
 */
public record Candidate(int index, Profile profile, Offer offer) {

    /** Returns the key under which failures and cooldowns are tracked. */
    public Pair pair() {
        return new Pair(profile.name(), offer.model());
    }

    /**
     * A provider and one of its models.
     *
     * @param provider the provider's name
     * @param model the model's name at that provider
     */
    public record Pair(String provider, String model) implements Comparable<Pair> {
        @Override
        public int compareTo(Pair other) {
            int byProvider = provider.compareTo(other.provider);
            return byProvider != 0 ? byProvider : model.compareTo(other.model);
        }
    }
}
