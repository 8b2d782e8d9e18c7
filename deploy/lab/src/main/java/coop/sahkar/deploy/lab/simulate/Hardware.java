package coop.sahkar.deploy.lab.simulate;

/**
 * A simulated worker's real and claimed capabilities.
 *
 * @param memoryBytes the memory lent to the pool
 * @param bytesPerSecond the real decode speed, in weight bytes per second
 * @param claimedBytesPerSecond the decode speed that the worker reports
 * @param fetchBytesPerSecond the speed of downloading tensors to disk
 */
record Hardware(
        long memoryBytes,
        long bytesPerSecond,
        long claimedBytesPerSecond,
        long fetchBytesPerSecond) {
    private static final long MEGABYTE = 1_000_000;
    private static final long GIGABYTE = 1000 * MEGABYTE;

    /** Generates random hardware; one worker in ten misreports its speed. */
    static Hardware random(SeededRandom random) {
        long speed = random.logUniform(10 * GIGABYTE, 100 * GIGABYTE);
        long claimed = speed;
        if (random.happens(0.1)) {
            claimed = random.happens(0.3) ? 0 : speed * random.logUniform(2, 100);
        }
        return new Hardware(
                random.logUniform(GIGABYTE, 16 * GIGABYTE),
                speed,
                claimed,
                random.logUniform(50 * MEGABYTE, 500 * MEGABYTE));
    }
}
