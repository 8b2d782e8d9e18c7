package coop.sahkar.coordinator.gateway.forward;

import com.linecorp.armeria.common.HttpHeaders;
import com.linecorp.armeria.common.HttpHeadersBuilder;
import coop.sahkar.proto.v1.ForwardedHeaders;

/** Converts HTTP headers to and from protobuf. */
final class HeadersAdapter {
    private HeadersAdapter() {}

    static ForwardedHeaders toWire(HttpHeaders headers) {
        ForwardedHeaders.Builder wire = ForwardedHeaders.newBuilder();
        headers.forEach(
                (name, value) -> wire.addFieldsBuilder().setName(name.toString()).setValue(value));
        return wire.build();
    }

    static HttpHeaders fromWire(ForwardedHeaders wire) {
        HttpHeadersBuilder headers = HttpHeaders.builder();
        wire.getFieldsList().forEach(field -> headers.add(field.getName(), field.getValue()));
        return headers.build();
    }
}
