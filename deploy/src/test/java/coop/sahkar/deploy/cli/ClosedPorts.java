package coop.sahkar.deploy.cli;

import coop.sahkar.testing.ReservedPort;
import java.util.ArrayList;
import java.util.List;

/** Any number of loopback ports that refuse connections until this is closed. */
public final class ClosedPorts implements AutoCloseable {
    private final List<ReservedPort> ports = new ArrayList<>();

    /** Reserves another port. */
    public int port() {
        ports.add(new ReservedPort());
        return ports.getLast().port();
    }

    /** Reserves another port and returns it as {@code host:port}. */
    String address() {
        return "127.0.0.1:" + port();
    }

    @Override
    public void close() {
        ports.forEach(ReservedPort::close);
    }
}
