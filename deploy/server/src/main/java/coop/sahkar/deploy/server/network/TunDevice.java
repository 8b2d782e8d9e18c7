package coop.sahkar.deploy.server.network;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_BYTE;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static java.lang.foreign.ValueLayout.JAVA_LONG;
import static java.lang.foreign.ValueLayout.JAVA_SHORT;

import java.io.IOException;
import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;

/** A Linux TUN device: what the kernel sends through it is read here, and the other way round. */
final class TunDevice implements AutoCloseable {
    static final int MAX_PACKET_BYTES = 2048;

    private static final int READ_WRITE_CLOSE_ON_EXEC = 0x80002;
    private static final long TUNSETIFF = 0x400454caL;
    private static final short TUN_WITHOUT_HEADER = 0x1001;
    private static final int IFREQ_BYTES = 40;
    private static final int IFREQ_FLAGS_OFFSET = 16;
    private static final int POLLIN = 1;

    private static final MethodHandle OPEN =
            function("open", FunctionDescriptor.of(JAVA_INT, ADDRESS, JAVA_INT));
    private static final MethodHandle IOCTL =
            function("ioctl", FunctionDescriptor.of(JAVA_INT, JAVA_INT, JAVA_LONG, ADDRESS));
    private static final MethodHandle POLL =
            function("poll", FunctionDescriptor.of(JAVA_INT, ADDRESS, JAVA_LONG, JAVA_INT));
    private static final MethodHandle READ =
            function("read", FunctionDescriptor.of(JAVA_LONG, JAVA_INT, ADDRESS, JAVA_LONG));
    private static final MethodHandle WRITE =
            function("write", FunctionDescriptor.of(JAVA_LONG, JAVA_INT, ADDRESS, JAVA_LONG));
    private static final MethodHandle CLOSE =
            function("close", FunctionDescriptor.of(JAVA_INT, JAVA_INT));

    private final Arena arena = Arena.ofAuto();
    private final MemorySegment input = arena.allocate(MAX_PACKET_BYTES);
    private final MemorySegment output = arena.allocate(MAX_PACKET_BYTES);
    private final MemorySegment pollRequest;
    private final int descriptor;

    /** Creates the device in this process's network namespace; it exists until it is closed. */
    TunDevice(String name) throws IOException {
        descriptor = (int) call(OPEN, arena.allocateFrom("/dev/net/tun"), READ_WRITE_CLOSE_ON_EXEC);
        MemorySegment request = arena.allocate(IFREQ_BYTES, Long.BYTES);
        request.setString(0, name);
        request.set(JAVA_SHORT, IFREQ_FLAGS_OFFSET, TUN_WITHOUT_HEADER);
        if (descriptor < 0 || call(IOCTL, descriptor, TUNSETIFF, request) < 0) {
            close();
            throw new IOException("/dev/net/tun cannot create a device; that needs root");
        }
        pollRequest = arena.allocateFrom(JAVA_INT, descriptor, POLLIN);
    }

    private static MethodHandle function(String name, FunctionDescriptor type) {
        Linker linker = Linker.nativeLinker();
        return linker.downcallHandle(linker.defaultLookup().findOrThrow(name), type);
    }

    private static long call(MethodHandle function, Object... arguments) {
        try {
            return ((Number) function.invokeWithArguments(arguments)).longValue();
        } catch (Throwable e) {
            throw new IllegalStateException(e);
        }
    }

    /** Returns the next packet; empty if none comes in time. Called by one thread. */
    byte[] read(int timeoutMillis) {
        long bytes =
                call(POLL, pollRequest, 1L, timeoutMillis) > 0
                        ? call(READ, descriptor, input, input.byteSize())
                        : 0;
        return input.asSlice(0, Math.max(0, bytes)).toArray(JAVA_BYTE);
    }

    /** Delivers a packet; it is lost if the device is down. */
    synchronized void write(byte[] packet) {
        output.copyFrom(MemorySegment.ofArray(packet));
        call(WRITE, descriptor, output, (long) packet.length);
    }

    @Override
    public void close() {
        call(CLOSE, descriptor);
    }
}
