package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.Message;
import com.google.protobuf.TextFormat;
import com.linecorp.armeria.client.ClientFactory;
import com.linecorp.armeria.client.ClientFactoryBuilder;
import com.linecorp.armeria.client.WebClient;
import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpObject;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.HttpResponseWriter;
import com.linecorp.armeria.common.MediaType;
import com.linecorp.armeria.common.RequestHeaders;
import com.linecorp.armeria.common.RequestHeadersBuilder;
import com.linecorp.armeria.common.ResponseHeaders;
import com.linecorp.armeria.common.util.TlsEngineType;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.tls.PeerRule;
import coop.sahkar.proto.tls.Transport;
import coop.sahkar.testing.TestDefaults;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.MethodDescriptor.PrototypeMarshaller;
import io.grpc.Status;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.net.URI;
import java.nio.charset.StandardCharsets;
import java.util.Base64;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.TreeMap;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;

/** Calls any HTTP route or gRPC method of a gateway with one set of credentials. */
final class OperationClient implements AutoCloseable {
    /**
     * Everything that the gateway sent.
     *
     * @param status an HTTP status, or the name of a gRPC code
     * @param metadata the headers and trailers
     */
    record Reply(String status, String metadata, String body) {
        private static final Pattern BASE64 = Pattern.compile("[\\w+/-]{40,}");

        /** Returns the metadata and the body, followed by the decoded tickets in them. */
        String decodedText() {
            String plain = metadata + "\n" + body;
            return plain
                    + BASE64.matcher(plain)
                            .results()
                            .map(run -> decode(run.group()))
                            .collect(Collectors.joining());
        }

        private static String decode(String run) {
            String whole =
                    run.substring(0, run.length() / 4 * 4).replace('-', '+').replace('_', '/');
            return new String(Base64.getDecoder().decode(whole), StandardCharsets.ISO_8859_1);
        }
    }

    private final Map<String, String> headers = new TreeMap<>();
    private final ClientFactory connections;
    private final WebClient http;
    private final ManagedChannel channel;

    /** {@code poolTls} provides the CA to trust; null for a pool without TLS. */
    OperationClient(String url, Transport transport, @Nullable NodeTls poolTls, String key) {
        headers.put("authorization", "Bearer " + key);
        channel = transport.to(URI.create(url).getAuthority(), PeerRule.COORDINATOR).build();
        ClientFactoryBuilder factory =
                ClientFactory.builder().useHttp2Preface(true).connectTimeout(TestDefaults.HANG);
        if (poolTls != null) {
            factory.tlsEngineType(TlsEngineType.JDK)
                    .tlsCustomizer(context -> {
                        context.trustManager(poolTls.trust(PeerRule.COORDINATOR));
                        transport.tls().ifPresent(own -> context.keyManager(own.keyManager()));
                    });
        }
        connections = factory.build();
        http =
                WebClient.builder(url)
                        .factory(connections)
                        .responseTimeout(TestDefaults.HANG)
                        .writeTimeout(TestDefaults.HANG)
                        .build();
    }

    /** Adds a header to all later requests. */
    OperationClient header(String name, String value) {
        headers.put(name, value);
        return this;
    }

    ManagedChannel channel() {
        return channel;
    }

    /** Sends a request that must succeed. */
    JsonNode ok(String method, String path, Map<String, ?> body) {
        Reply reply = send(method, path, body);
        assertThat(reply.status()).as("%s %s: %s", method, path, reply.body()).isEqualTo("200");
        return Caller.JSON.readTree(reply.body());
    }

    /** Of an event stream that never ends, reads the first event. */
    Reply send(String method, String path, Map<String, ?> body) {
        RequestHeadersBuilder head =
                RequestHeaders.builder(HttpMethod.valueOf(method), path)
                        .contentType(MediaType.JSON);
        headers.forEach(head::set);
        HttpResponse response =
                method.equals("POST")
                        ? http.execute(head.build(), Caller.JSON.writeValueAsBytes(body))
                        : http.execute(head.build());
        List<HttpObject> parts =
                Caller.result(
                        (path.endsWith("/events") ? untilFirstEvent(response) : response)
                                .collect());
        StringBuilder metadata = new StringBuilder();
        StringBuilder text = new StringBuilder();
        for (HttpObject part : parts) {
            if (part instanceof HttpData data) {
                text.append(data.toStringUtf8());
            } else {
                metadata.append(part);
            }
        }
        return new Reply(
                ((ResponseHeaders) parts.getFirst()).status().codeAsText(),
                metadata.toString(),
                text.toString());
    }

    private static HttpResponse untilFirstEvent(HttpResponse response) {
        HttpResponseWriter copy = HttpResponse.streaming();
        var _ =
                response.peek(
                                part -> {
                                    if (copy.tryWrite(part)
                                            && part instanceof HttpData data
                                            && data.toStringUtf8().contains("data:")) {
                                        copy.close();
                                        response.abort();
                                    }
                                })
                        .subscribe()
                        .whenComplete((_, _) -> copy.close());
        return copy;
    }

    /** Calls a method with a request in protobuf's text format. */
    <Q, A> Reply call(MethodDescriptor<Q, A> method, String request) {
        CompletableFuture<Reply> reply = new CompletableFuture<>();
        ClientCall<Q, A> call =
                channel.newCall(
                        method,
                        CallOptions.DEFAULT.withDeadlineAfter(
                                TestDefaults.HANG_SECONDS, TimeUnit.SECONDS));
        Metadata metadata = new Metadata();
        headers.forEach((name, value) ->
                metadata.put(Metadata.Key.of(name, Metadata.ASCII_STRING_MARSHALLER), value));
        call.start(
                new ClientCall.Listener<>() {
                    private final StringBuilder body = new StringBuilder();
                    private String received = "";

                    @Override
                    public void onHeaders(Metadata responseHeaders) {
                        received = responseHeaders.toString();
                    }

                    @Override
                    public void onMessage(A message) {
                        body.append(TextFormat.printer().printToString((Message) message));
                    }

                    @Override
                    public void onClose(Status status, Metadata trailers) {
                        body.append(Objects.toString(status.getDescription(), ""));
                        reply.complete(
                                new Reply(
                                        status.getCode().name(),
                                        received + trailers,
                                        body.toString()));
                    }
                },
                metadata);
        call.request(Integer.MAX_VALUE);
        call.sendMessage(parse(method, request));
        call.halfClose();
        return Caller.result(reply);
    }

    @SuppressWarnings("unchecked") // a prototype's builder builds the same type
    private static <Q> Q parse(MethodDescriptor<Q, ?> method, String text) {
        Object prototype =
                ((PrototypeMarshaller<Q>) method.getRequestMarshaller()).getMessagePrototype();
        Message.Builder builder = ((Message) Objects.requireNonNull(prototype)).newBuilderForType();
        try {
            TextFormat.merge(text, builder);
        } catch (IOException e) {
            throw new UncheckedIOException(e);
        }
        return (Q) builder.build();
    }

    @Override
    public void close() {
        var _ = connections.closeAsync();
        channel.shutdownNow();
    }
}
