package coop.sahkar.coordinator.gateway.tls;

import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import io.netty.buffer.Unpooled;
import io.netty.channel.ChannelFutureListener;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelPipeline;
import io.netty.channel.SimpleChannelInboundHandler;
import io.netty.handler.codec.http.DefaultFullHttpResponse;
import io.netty.handler.codec.http.FullHttpResponse;
import io.netty.handler.codec.http.HttpDecoderConfig;
import io.netty.handler.codec.http.HttpHeaderNames;
import io.netty.handler.codec.http.HttpHeaderValues;
import io.netty.handler.codec.http.HttpObject;
import io.netty.handler.codec.http.HttpRequest;
import io.netty.handler.codec.http.HttpResponseStatus;
import io.netty.handler.codec.http.HttpServerCodec;
import io.netty.handler.codec.http.HttpUtil;
import io.netty.handler.codec.http.HttpVersion;
import io.netty.handler.codec.http.LastHttpContent;
import java.nio.charset.StandardCharsets;
import java.util.function.Supplier;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Redirects one plain HTTP/1 request to HTTPS and closes the connection. The request never reaches
 * a service, and its Host header is ignored.
 */
final class HttpRedirect extends SimpleChannelInboundHandler<HttpObject> {
    private static final Logger LOG = LoggerFactory.getLogger(HttpRedirect.class);
    private static final Pattern PATH_AND_QUERY = Pattern.compile("/[!-~]*");

    private final Supplier<String> baseUrl;

    /** Set while the body is discarded: closing with unread bytes would reset the connection. */
    private @Nullable String pendingPath;

    private HttpRedirect(Supplier<String> baseUrl) {
        this.baseUrl = baseUrl;
    }

    static void install(ChannelPipeline pipeline, Supplier<String> baseUrl) {
        HttpDecoderConfig limits =
                new HttpDecoderConfig().setMaxHeaderSize(GatewayLimits.MAX_HEADER_BYTES);
        pipeline.addLast(new HttpServerCodec(limits), new HttpRedirect(baseUrl));
        pipeline.channel().config().setAutoRead(true);
    }

    @Override
    protected void channelRead0(ChannelHandlerContext ctx, HttpObject message) {
        if (message.decoderResult().isFailure()) {
            var _ = ctx.close();
        } else if (message instanceof HttpRequest request) {
            if (request.protocolVersion().majorVersion() != 1 || isPlaintextProbe(request)) {
                var _ = ctx.close();
                return;
            }
            pendingPath = PATH_AND_QUERY.matcher(request.uri()).matches() ? request.uri() : "/";
            if (HttpUtil.is100ContinueExpected(request)) {
                redirect(ctx);
            }
        } else if (message instanceof LastHttpContent) {
            redirect(ctx);
        }
    }

    /** Commands send this to detect an unencrypted pool, and take any response for a yes. */
    private static boolean isPlaintextProbe(HttpRequest request) {
        return request.uri().equals("/health/ready")
                && !request.headers().contains(HttpHeaderNames.USER_AGENT);
    }

    private void redirect(ChannelHandlerContext ctx) {
        if (pendingPath == null) {
            return;
        }
        String base = baseUrl.get();
        byte[] body =
                "This pool requires HTTPS: %s\n".formatted(base).getBytes(StandardCharsets.UTF_8);
        FullHttpResponse response =
                new DefaultFullHttpResponse(
                        HttpVersion.HTTP_1_1,
                        HttpResponseStatus.PERMANENT_REDIRECT,
                        Unpooled.wrappedBuffer(body));
        response.headers()
                .set(HttpHeaderNames.LOCATION, base + pendingPath)
                .set(HttpHeaderNames.CONTENT_TYPE, "text/plain; charset=utf-8")
                .set(
                        HttpHeaderNames.CACHE_CONTROL,
                        HttpHeaderValues.NO_STORE) // the name may change
                .set(HttpHeaderNames.CONNECTION, HttpHeaderValues.CLOSE)
                .setInt(HttpHeaderNames.CONTENT_LENGTH, body.length);
        pendingPath = null;
        var _ = ctx.writeAndFlush(response).addListener(ChannelFutureListener.CLOSE);
    }

    @Override
    public void exceptionCaught(ChannelHandlerContext ctx, Throwable cause) {
        LOG.debug("a plain HTTP connection failed", cause);
        var _ = ctx.close();
    }
}
