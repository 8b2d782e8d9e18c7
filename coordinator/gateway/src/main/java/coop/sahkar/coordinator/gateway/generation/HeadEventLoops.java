package coop.sahkar.coordinator.gateway.generation;

import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import io.grpc.netty.shaded.io.netty.channel.EventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.MultiThreadIoEventLoopGroup;
import io.grpc.netty.shaded.io.netty.channel.SingleThreadEventLoop;
import io.grpc.netty.shaded.io.netty.channel.epoll.Epoll;
import io.grpc.netty.shaded.io.netty.channel.epoll.EpollIoHandler;
import io.grpc.netty.shaded.io.netty.channel.epoll.EpollSocketChannel;
import io.grpc.netty.shaded.io.netty.channel.nio.NioIoHandler;
import io.grpc.netty.shaded.io.netty.channel.socket.nio.NioSocketChannel;
import io.grpc.netty.shaded.io.netty.util.concurrent.DefaultThreadFactory;
import io.grpc.netty.shaded.io.netty.util.concurrent.EventExecutor;
import java.util.concurrent.Executor;
import java.util.concurrent.RejectedExecutionException;
import java.util.concurrent.atomic.AtomicInteger;

/** The Netty event loops of the connections to heads. Thread-safe. */
final class HeadEventLoops implements AutoCloseable {
    private static final int THREADS = Math.min(4, Runtime.getRuntime().availableProcessors());

    private final boolean epoll = Epoll.isAvailable();
    private final EventLoopGroup group =
            new MultiThreadIoEventLoopGroup(
                    THREADS,
                    new DefaultThreadFactory("gateway-heads", true),
                    epoll ? EpollIoHandler.newFactory() : NioIoHandler.newFactory());

    NettyChannelBuilder configure(NettyChannelBuilder builder) {
        return builder.eventLoopGroup(group)
                .channelType(epoll ? EpollSocketChannel.class : NioSocketChannel.class);
    }

    /**
     * Runs a task after every event loop has handled its pending work, so that the delay equals
     * this process's own lag.
     */
    void whenCaughtUp(Runnable task) {
        AtomicInteger remaining = new AtomicInteger(THREADS);
        Runnable countDown =
                () -> {
                    if (remaining.decrementAndGet() == 0) {
                        task.run();
                    }
                };
        for (EventExecutor executor : group) {
            SingleThreadEventLoop loop = (SingleThreadEventLoop) executor;
            // A task queued after an iteration runs only after the next poll of the sockets.
            Runnable afterPoll = () -> submit(loop, countDown);
            submit(loop, () -> submit(loop::executeAfterEventLoopIteration, afterPoll));
        }
    }

    private static void submit(Executor executor, Runnable task) {
        try {
            executor.execute(task);
        } catch (RejectedExecutionException _) {
            task.run(); // the gateway is closing
        }
    }

    @Override
    public void close() {
        var _ = group.shutdownGracefully();
    }
}
