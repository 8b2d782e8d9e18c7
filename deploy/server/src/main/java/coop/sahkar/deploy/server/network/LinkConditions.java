package coop.sahkar.deploy.server.network;

import java.util.concurrent.TimeUnit;

/**
 * What the network between two homes does to packets.
 *
 * @param delayMillis one way
 * @param uplinkMegabits each sender's rate per second; 0 for no limit
 * @param lossPercent of the packets, in each direction
 */
public record LinkConditions(int delayMillis, double uplinkMegabits, double lossPercent) {
    public static final LinkConditions PERFECT = new LinkConditions(0, 0, 0);

    public long delayNanos() {
        return TimeUnit.MILLISECONDS.toNanos(delayMillis);
    }

    public double nanosPerByte() {
        return uplinkMegabits == 0 ? 0 : Byte.SIZE * 1_000 / uplinkMegabits;
    }
}
