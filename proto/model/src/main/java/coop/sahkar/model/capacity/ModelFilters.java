package coop.sahkar.model.capacity;

import coop.sahkar.base.ModelFilter;
import coop.sahkar.proto.v1.DonorTerms;

/** Converts a donor's choice of models from the wire. */
public final class ModelFilters {
    private ModelFilters() {}

    /**
     * Reads a worker's terms.
     *
     * @throws IllegalArgumentException if they are invalid
     */
    public static ModelFilter of(DonorTerms terms) {
        return new ModelFilter(terms.getAllowedModelsList(), terms.getRefusedModelsList());
    }
}
