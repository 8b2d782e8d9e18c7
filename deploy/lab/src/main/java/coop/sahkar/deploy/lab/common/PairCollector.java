package coop.sahkar.deploy.lab.common;

import java.util.ArrayList;
import java.util.List;

/** Collects the pairs of a {@link PairedSpeeds}. */
public final class PairCollector {
    private final List<Double> base = new ArrayList<>();
    private final List<Double> other = new ArrayList<>();

    public void add(double baseSpeed, double otherSpeed) {
        base.add(baseSpeed);
        other.add(otherSpeed);
    }

    public PairedSpeeds pairs() {
        return new PairedSpeeds(base, other);
    }
}
