package coop.sahkar.deploy.lab.simulate;

import java.util.List;
import java.util.SplittableRandom;

/** The simulation's only source of randomness, determined by the seed. */
final class SeededRandom {
    private final SplittableRandom random;

    SeededRandom(long seed) {
        this(new SplittableRandom(seed));
    }

    private SeededRandom(SplittableRandom random) {
        this.random = random;
    }

    /** Creates an independent stream, so that one component's draws do not affect another's. */
    SeededRandom split() {
        return new SeededRandom(random.split());
    }

    /** The underlying generator, for production code that takes one. */
    SplittableRandom generator() {
        return random;
    }

    boolean happens(double probability) {
        return random.nextDouble() < probability;
    }

    /** A uniform value; both bounds are inclusive. */
    long between(long min, long max) {
        return min == max ? min : random.nextLong(min, max + 1);
    }

    int below(int bound) {
        return random.nextInt(bound);
    }

    double nextDouble() {
        return random.nextDouble();
    }

    /** A value between the bounds, with each order of magnitude equally likely. */
    long logUniform(long min, long max) {
        return (long) (min * StrictMath.pow((double) max / min, random.nextDouble()));
    }

    /** Milliseconds until the next event of a Poisson process with the given rate. */
    long millisUntilNext(double perSecond) {
        double seconds = -StrictMath.log(1 - random.nextDouble()) / perSecond;
        return Math.max(1, (long) (seconds * 1000));
    }

    <T> T pick(List<T> items) {
        return items.get(random.nextInt(items.size()));
    }

    long nextLong() {
        return random.nextLong();
    }
}
