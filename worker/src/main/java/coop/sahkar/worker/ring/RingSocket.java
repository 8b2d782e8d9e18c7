package coop.sahkar.worker.ring;

import io.grpc.netty.shaded.io.netty.channel.Channel;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioServerSocketChannel;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioSocketChannel;
import java.io.IOException;
import java.nio.channels.SocketChannel;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * A Netty channel that exposes its NIO socket, so that engine threads can read and write directly.
 */
final class RingSocket extends NioSocketChannel {
    RingSocket() {}

    private RingSocket(Channel parent, SocketChannel accepted) {
        super(parent, accepted);
    }

    /** Returns the underlying non-blocking socket. */
    SocketChannel socket() {
        return javaChannel();
    }

    /** A server channel that accepts connections as {@link RingSocket}s. */
    static final class Server extends NioServerSocketChannel {
        @Override
        protected int doReadMessages(List<Object> accepted) throws Exception {
            @Nullable SocketChannel next = acceptNext();
            if (next == null) {
                return 0;
            }
            accepted.add(new RingSocket(this, next));
            return 1;
        }

        private @Nullable SocketChannel acceptNext() throws IOException {
            return javaChannel().accept();
        }
    }
}
