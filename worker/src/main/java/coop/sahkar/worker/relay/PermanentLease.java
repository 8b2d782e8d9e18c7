package coop.sahkar.worker.relay;

import com.offbynull.portmapper.mapper.PortType;
import com.offbynull.portmapper.mappers.upnpigd.UpnpIgdPortMapper;
import com.offbynull.portmapper.mappers.upnpigd.externalmessages.AddPortMappingUpnpIgdRequest;
import com.offbynull.portmapper.mappers.upnpigd.externalmessages.DeletePortMappingUpnpIgdRequest;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.URL;
import java.nio.charset.StandardCharsets;
import org.apache.commons.lang3.reflect.MethodUtils;

/**
 * A UPnP port mapping without an end, which is the only kind that some routers grant. The library's
 * mappers cannot ask for one, so this sends its messages itself.
 *
 * @param client this machine's address
 */
record PermanentLease(URL control, String service, InetAddress client, int port) {
    private static final int TIMEOUT_MILLIS = 5_000;
    private static final String SUCCESS = "HTTP/1.1 200";

    static PermanentLease of(UpnpIgdPortMapper router, int port) {
        try {
            // The library has found these, and shows them only to subclasses.
            return new PermanentLease(
                    (URL) MethodUtils.invokeMethod(router, true, "getControlUrl"),
                    (String) MethodUtils.invokeMethod(router, true, "getServiceType"),
                    router.getSourceAddress(),
                    port);
        } catch (ReflectiveOperationException e) {
            throw new LinkageError("the port mapping library has changed", e);
        }
    }

    /** Returns whether the router agreed. */
    boolean add() {
        return send(
                new AddPortMappingUpnpIgdRequest(
                                control.getAuthority(),
                                control.getFile(),
                                service,
                                null,
                                port,
                                PortType.TCP,
                                port,
                                client,
                                true,
                                "Sahkar",
                                0)
                        .dump());
    }

    /** Returns whether the router agreed. */
    boolean delete() {
        return send(
                new DeletePortMappingUpnpIgdRequest(
                                control.getAuthority(),
                                control.getFile(),
                                service,
                                null,
                                port,
                                PortType.TCP)
                        .dump());
    }

    private boolean send(byte[] request) {
        try (Socket socket = new Socket()) {
            socket.connect(
                    new InetSocketAddress(
                            control.getHost(),
                            control.getPort() < 0 ? control.getDefaultPort() : control.getPort()),
                    TIMEOUT_MILLIS);
            socket.setSoTimeout(TIMEOUT_MILLIS);
            socket.getOutputStream().write(request);
            return new String(
                            socket.getInputStream().readNBytes(SUCCESS.length()),
                            StandardCharsets.US_ASCII)
                    .endsWith(" 200");
        } catch (IOException _) {
            return false;
        }
    }
}
