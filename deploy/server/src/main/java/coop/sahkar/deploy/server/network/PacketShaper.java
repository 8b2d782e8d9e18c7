package coop.sahkar.deploy.server.network;

import java.io.IOException;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Random;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ScheduledThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.LongAdder;

/**
 * Carries IPv4 packets between hosts with delay, a limited uplink and loss. Unlike {@link
 * LatencyProxy} it leaves TCP to the hosts, so slow start and retransmission are real.
 */
public final class PacketShaper implements AutoCloseable {
    /** A home router's buffer; packets that would wait longer are dropped. */
    private static final long MAX_QUEUE_NANOS = TimeUnit.MILLISECONDS.toNanos(200);

    private static final int MAX_PACKETS_IN_FLIGHT = 65_536;
    private static final int POLL_MILLIS = 100;
    private static final int IPV4 = 4;
    private static final int DESTINATION_HOST_OFFSET = 19;

    private final Map<Integer, TunDevice> devices = new ConcurrentHashMap<>();
    private final List<Thread> readers = new ArrayList<>();
    private final ScheduledThreadPoolExecutor inFlight =
            new ScheduledThreadPoolExecutor(
                    1, Thread.ofPlatform().name("packet-out").daemon().factory());
    private final LongAdder bytes = new LongAdder();
    private volatile LinkConditions conditions = LinkConditions.PERFECT;
    private volatile boolean closed;

    /**
     * Creates the device of a host.
     *
     * @param host the last byte of its address
     */
    void addHost(int host, String deviceName) throws IOException {
        TunDevice device = new TunDevice(deviceName);
        devices.put(host, device);
        readers.add(
                Thread.ofPlatform()
                        .name("packet-in")
                        .daemon()
                        .start(() -> forward(device, new Random(host))));
    }

    public void setConditions(LinkConditions next) {
        conditions = next;
    }

    /** The bytes that hosts have sent, headers and retransmissions included. */
    public long bytes() {
        return bytes.sum();
    }

    private void forward(TunDevice from, Random random) {
        long uplinkFreeNanos = System.nanoTime();
        while (!closed) {
            byte[] packet = from.read(POLL_MILLIS);
            boolean isIpv4 = packet.length > DESTINATION_HOST_OFFSET && packet[0] >> 4 == IPV4;
            TunDevice to =
                    isIpv4
                            ? devices.get(Byte.toUnsignedInt(packet[DESTINATION_HOST_OFFSET]))
                            : null;
            long now = System.nanoTime();
            if (to != null
                    && uplinkFreeNanos - now < MAX_QUEUE_NANOS
                    && inFlight.getQueue().size() < MAX_PACKETS_IN_FLIGHT) {
                LinkConditions link = conditions;
                bytes.add(packet.length);
                uplinkFreeNanos =
                        Math.max(uplinkFreeNanos, now)
                                + (long) (packet.length * link.nanosPerByte());
                if (random.nextDouble(100) >= link.lossPercent()) {
                    var _ =
                            inFlight.schedule(
                                    () -> to.write(packet),
                                    uplinkFreeNanos + link.delayNanos() - System.nanoTime(),
                                    TimeUnit.NANOSECONDS);
                }
            }
        }
    }

    @Override
    public void close() {
        closed = true;
        try {
            for (Thread reader : readers) {
                reader.join();
            }
            inFlight.shutdownNow();
            var _ = inFlight.awaitTermination(POLL_MILLIS, TimeUnit.MILLISECONDS);
        } catch (InterruptedException e) {
            Thread.currentThread().interrupt();
        }
        devices.values().forEach(TunDevice::close);
    }
}
