package coop.sahkar.deploy.bench;

import java.util.ArrayList;
import java.util.List;

/** Collects the pairs of a {@link PairedSpeeds}. */
final class PairCollector {
    private final List<Double> base = new ArrayList<>();
    private final List<Double> other = new ArrayList<>();

    void add(double baseSpeed, double otherSpeed) {
        base.add(baseSpeed);
        other.add(otherSpeed);
    }

    PairedSpeeds pairs() {
        return new PairedSpeeds(base, other);
    }
}
