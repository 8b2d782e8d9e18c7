package coop.sahkar.coordinator.gateway.tls;

import io.netty.buffer.ByteBuf;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.ChannelPipeline;
import io.netty.handler.ssl.ApplicationProtocolNegotiationHandler;
import io.netty.handler.ssl.SniCompletionEvent;
import io.netty.handler.ssl.SniHandler;
import io.netty.handler.ssl.SslClientHelloHandler;
import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslHandler;
import io.netty.handler.ssl.SslHandshakeCompletionEvent;
import io.netty.util.concurrent.Future;
import io.netty.util.concurrent.Promise;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Reads a connection's first bytes and selects its TLS context, or redirects it if it is plain
 * HTTP.
 *
 * <p>Armeria selects a context by SNI alone, but nodes and browsers use the same name. This handler
 * therefore sits before Armeria's {@link SniHandler}. For a node it only removes itself, once the
 * {@link HandshakeQueue} allows. Otherwise it lets that handler finish, since nothing else cancels
 * its timeout, and replaces the {@link SslHandler} that it installs before any byte gets there.
 */
final class CertificateSelector extends SslClientHelloHandler<Optional<SslContext>> {
    private static final int MAX_HELLO_BYTES = 64 * 1024;

    private final Function<ClientHello, @Nullable SslContext> contexts;
    private final Supplier<String> baseUrl;
    private final HandshakeQueue nodes;
    private boolean firstBytes = true;

    private CertificateSelector(
            Function<ClientHello, @Nullable SslContext> contexts,
            Supplier<String> baseUrl,
            HandshakeQueue nodes) {
        super(MAX_HELLO_BYTES);
        this.nodes = nodes;
        this.contexts = contexts;
        this.baseUrl = baseUrl;
    }

    /**
     * Adds a selector to the pipeline of a new connection.
     *
     * @param contexts returns null for the server's own context
     * @param baseUrl the target of redirects
     */
    static void install(
            ChannelPipeline pipeline,
            Function<ClientHello, @Nullable SslContext> contexts,
            Supplier<String> baseUrl,
            HandshakeQueue nodes) {
        pipeline.addBefore(
                sniName(pipeline), null, new CertificateSelector(contexts, baseUrl, nodes));
    }

    private static String sniName(ChannelPipeline pipeline) {
        return pipeline.context(SniHandler.class).name();
    }

    @Override
    protected void decode(ChannelHandlerContext ctx, ByteBuf in, List<Object> out)
            throws Exception {
        if (in.readableBytes() > 2 * MAX_HELLO_BYTES) {
            in.skipBytes(in.readableBytes());
            var _ = ctx.close(); // it keeps sending while it waits in the queue
            return;
        }
        byte first = in.getByte(in.readerIndex());
        boolean plainHttp = firstBytes && first >= 'A' && first <= 'Z';
        firstBytes = false;
        if (!plainHttp) {
            super.decode(ctx, in, out);
            return;
        }
        ChannelPipeline pipeline = ctx.pipeline();
        pipeline.remove(SniHandler.class);
        pipeline.remove(ApplicationProtocolNegotiationHandler.class);
        HttpRedirect.install(pipeline, baseUrl);
        pipeline.remove(this);
    }

    @Override
    protected Future<Optional<SslContext>> lookup(
            ChannelHandlerContext ctx, @Nullable ByteBuf hello) {
        Optional<ClientHello> parsed = Optional.ofNullable(hello).flatMap(ClientHello::parse);
        Optional<SslContext> context = parsed.map(contexts);
        // An API client may get the pool's own certificate too, but does not retry as a node does.
        if (context.isPresent() || parsed.filter(from -> !from.isFromGrpcNode()).isPresent()) {
            return ctx.executor().newSucceededFuture(context);
        }
        Promise<Optional<SslContext>> turn = ctx.executor().newPromise();
        nodes.submit(ctx.executor(), () -> turn.trySuccess(context), () -> turn.cancel(false));
        return turn;
    }

    @Override
    protected void onLookupComplete(ChannelHandlerContext ctx, Future<Optional<SslContext>> found) {
        if (found.isCancelled() || !ctx.channel().isActive()) {
            internalBuffer().skipBytes(actualReadableBytes());
            var _ = ctx.close();
            return;
        }
        ChannelPipeline pipeline = ctx.pipeline();
        found.getNow()
                .ifPresent(context ->
                        pipeline.addAfter(sniName(pipeline), null, new ContextReplacer(context)));
        pipeline.remove(this);
    }

    /** Replaces the {@link SslHandler} before it, as soon as that is installed. */
    private static final class ContextReplacer extends ChannelInboundHandlerAdapter {
        private final SslContext context;
        private boolean replacing;

        ContextReplacer(SslContext context) {
            this.context = context;
        }

        @Override
        public void userEventTriggered(ChannelHandlerContext ctx, Object event) {
            if (replacing) {
                return; // the removed handler reports a failed handshake
            }
            if (event instanceof SniCompletionEvent sni && sni.isSuccess()) {
                SslHandler handler = context.newHandler(ctx.alloc());
                handler.setHandshakeTimeoutMillis(0); // the gateway has its own, on its clock
                replacing = true;
                ctx.pipeline().replace(SslHandler.class, null, handler);
                replacing = false;
            } else if (event instanceof SslHandshakeCompletionEvent handshake) {
                if (handshake.isSuccess() && isChallenge(ctx)) {
                    var _ = ctx.close(); // the handshake was the whole response
                    return;
                }
                ctx.pipeline().remove(this);
            }
            ctx.fireUserEventTriggered(event);
        }

        private static boolean isChallenge(ChannelHandlerContext ctx) {
            return ChallengeResponder.PROTOCOL.equals(
                    ctx.pipeline().get(SslHandler.class).applicationProtocol());
        }
    }
}
