package coop.sahkar.coordinator;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.net.BindException;
import java.net.DatagramSocket;
import java.net.InetAddress;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.parallel.Isolated;

@Isolated("it occupies the ports that other tests would be given next")
class FreePortTest {
    /** More than one other process keeps reserved. */
    private static final int RESERVED = 300;

    @Test
    void skipsALongRunOfPortsThatAnotherProcessReserved() throws IOException {
        int previous = FreePort.pick();
        List<DatagramSocket> reservations = new ArrayList<>();
        try {
            for (int port = previous + 1; port <= previous + RESERVED; port++) {
                try {
                    reservations.add(new DatagramSocket(port, InetAddress.getLoopbackAddress()));
                } catch (BindException reservedAlready) {
                    // The run of unavailable ports is unbroken either way.
                }
            }

            int next = FreePort.pick();

            assertThat(next).isNotEqualTo(previous);
            assertThat(reservations).extracting(DatagramSocket::getLocalPort).doesNotContain(next);
        } finally {
            reservations.forEach(DatagramSocket::close);
        }
    }
}
