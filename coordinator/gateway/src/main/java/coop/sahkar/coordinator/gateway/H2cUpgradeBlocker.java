package coop.sahkar.coordinator.gateway;

import io.netty.buffer.ByteBuf;
import io.netty.channel.ChannelDuplexHandler;
import io.netty.channel.ChannelFutureListener;
import io.netty.channel.ChannelHandlerContext;
import io.netty.channel.ChannelInboundHandlerAdapter;
import io.netty.channel.ChannelPipeline;
import io.netty.channel.ChannelPromise;
import io.netty.channel.CombinedChannelDuplexHandler;
import io.netty.handler.codec.http.HttpHeaderNames;
import io.netty.handler.codec.http.HttpHeaderValues;
import io.netty.handler.codec.http.HttpRequest;
import io.netty.handler.codec.http.HttpResponse;
import io.netty.handler.codec.http.HttpVersion;
import io.netty.handler.codec.http.LastHttpContent;

/**
 * Ignores offers to upgrade to HTTP/2 and responds in HTTP/1.1, as RFC 9113 allows. Clients that
 * start in HTTP/2, such as gRPC, are still served in HTTP/2. The JDK's client offers the upgrade on
 * its first requests, and accepting it truncates about one in a few thousand multi-frame responses
 * on a busy machine.
 *
 * <p>The server installs its HTTP/1.1 codec and upgrade handler after seeing the first four bytes.
 * This handler therefore forwards only those bytes, and inserts a filter between the two before it
 * forwards the rest.
 */
final class H2cUpgradeBlocker extends ChannelInboundHandlerAdapter {
    private static final int DETECTION_BYTES = 4;

    private int forwardedBytes;

    @Override
    public void channelRead(ChannelHandlerContext ctx, Object message) {
        if (!(message instanceof ByteBuf bytes)) {
            ctx.fireChannelRead(message);
            return;
        }
        int prefixLength = Math.min(bytes.readableBytes(), DETECTION_BYTES - forwardedBytes);
        forwardedBytes += prefixLength;
        ByteBuf prefix = bytes.readRetainedSlice(prefixLength);
        ctx.fireChannelRead(prefix);
        if (forwardedBytes == DETECTION_BYTES) {
            ChannelPipeline pipeline = ctx.pipeline();
            ChannelHandlerContext codec = pipeline.context(CombinedChannelDuplexHandler.class);
            if (codec != null) {
                pipeline.addAfter(codec.name(), null, new UpgradeHeaderRemover());
            }
            pipeline.remove(this);
        }
        if (bytes.isReadable()) {
            ctx.fireChannelRead(bytes);
        } else {
            bytes.release();
        }
    }

    /**
     * Removes the Upgrade header from requests. For HTTP/1.0 requests, nginx's default, it also
     * disables chunked encoding and ends the response by closing the connection.
     */
    private static final class UpgradeHeaderRemover extends ChannelDuplexHandler {
        private boolean http10;

        @Override
        public void channelRead(ChannelHandlerContext ctx, Object message) {
            if (message instanceof HttpRequest request) {
                request.headers().remove(HttpHeaderNames.UPGRADE);
                http10 = request.protocolVersion().equals(HttpVersion.HTTP_1_0);
            }
            ctx.fireChannelRead(message);
        }

        @Override
        public void write(ChannelHandlerContext ctx, Object message, ChannelPromise promise) {
            if (http10 && message instanceof HttpResponse response) {
                response.headers().remove(HttpHeaderNames.TRANSFER_ENCODING);
                response.headers().set(HttpHeaderNames.CONNECTION, HttpHeaderValues.CLOSE);
            }
            if (http10 && message instanceof LastHttpContent) {
                promise.addListener(ChannelFutureListener.CLOSE);
            }
            var _ = ctx.write(message, promise);
        }
    }
}
