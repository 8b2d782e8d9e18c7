package coop.sahkar.coordinator.gateway.download;

import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.MediaType;
import com.linecorp.armeria.common.ResponseHeaders;
import com.linecorp.armeria.common.ResponseHeadersBuilder;
import com.linecorp.armeria.common.stream.StreamMessage;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.common.ClientAddresses;
import coop.sahkar.coordinator.gateway.download.Archives.Archive;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.proto.tls.HalfOpen;
import java.net.InetAddress;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Streams archives, with byte ranges for resuming and limits on concurrent downloads. */
final class ArchiveSender {
    private static final int MAX_DOWNLOADS_PER_ADDRESS = 4;
    private static final int MAX_DOWNLOADS = 32;
    private static final int RETRY_AFTER_SECONDS = 5;
    private static final int BUFFER_BYTES = 64 * 1024;

    /** A range with a first byte. HTTP allows a server to ignore the other kinds. */
    private static final Pattern RANGE = Pattern.compile("bytes=(\\d{1,18})-(\\d{1,18})?");

    /** The client of each running download. */
    private final List<InetAddress> clients = new ArrayList<>();

    HttpResponse send(ServiceRequestContext context, Archive archive) {
        long size = archive.bytes();
        long first = 0;
        long last = size - 1;
        ResponseHeadersBuilder headers =
                ResponseHeaders.builder(200)
                        .contentType(MediaType.GZIP)
                        .set(HttpHeaderNames.ACCEPT_RANGES, "bytes")
                        .set(HttpHeaderNames.CACHE_CONTROL, "no-store");
        Matcher range = RANGE.matcher(context.request().headers().get(HttpHeaderNames.RANGE, ""));
        if (range.matches()) {
            first = Long.parseLong(range.group(1));
            last = range.group(2) == null ? last : Math.min(last, Long.parseLong(range.group(2)));
            if (first > last) {
                headers.status(416).set(HttpHeaderNames.CONTENT_RANGE, "bytes */" + size);
                return HttpResponse.of(headers.build());
            }
            headers.status(206)
                    .set(HttpHeaderNames.CONTENT_RANGE, "bytes " + first + "-" + last + "/" + size);
        }
        long length = last - first + 1;
        headers.contentLength(length);
        if (context.method() == HttpMethod.HEAD) {
            return HttpResponse.of(headers.build());
        }
        InetAddress client = HalfOpen.network(ClientAddresses.of(context));
        if (!acquire(client)) {
            return OpenAiErrors.httpError(
                            429, "Too many downloads are running; try again shortly.", null)
                    .mapHeaders(refusal ->
                            refusal.withMutations(h ->
                                    h.setInt(HttpHeaderNames.RETRY_AFTER, RETRY_AFTER_SECONDS)));
        }
        var _ = context.log().whenComplete().thenRun(() -> release(client));
        return HttpResponse.of(
                headers.build(),
                StreamMessage.builder(archive.file())
                        .bufferSize(BUFFER_BYTES)
                        .build()
                        .range(first, length));
    }

    private synchronized boolean acquire(InetAddress client) {
        return clients.size() < MAX_DOWNLOADS
                && Collections.frequency(clients, client) < MAX_DOWNLOADS_PER_ADDRESS
                && clients.add(client);
    }

    private synchronized void release(InetAddress client) {
        clients.remove(client);
    }
}
