package coop.sahkar.coordinator.gateway;

import com.google.protobuf.CodedInputStream;
import com.google.protobuf.Descriptors.Descriptor;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.InvalidProtocolBufferException;
import com.google.protobuf.Message;
import com.google.protobuf.WireFormat;
import com.linecorp.armeria.common.ExchangeType;
import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import com.linecorp.armeria.server.RoutingContext;
import com.linecorp.armeria.server.ServiceRequestContext;
import com.linecorp.armeria.server.SimpleDecoratingHttpService;
import coop.sahkar.coordinator.gateway.access.AccessTable;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.http.RequestMemory;
import coop.sahkar.coordinator.identity.MembershipService;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.proto.v1.IdentityGrpc;
import coop.sahkar.proto.v1.ModelsGrpc;
import coop.sahkar.proto.v1.RestrictedGenerationGrpc;
import io.grpc.BindableService;
import io.grpc.ForwardingServerCallListener.SimpleForwardingServerCallListener;
import io.grpc.MethodDescriptor;
import io.grpc.MethodDescriptor.Marshaller;
import io.grpc.MethodDescriptor.PrototypeMarshaller;
import io.grpc.ServerCall;
import io.grpc.ServerMethodDefinition;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.io.InputStream;
import java.util.Objects;
import java.util.concurrent.atomic.AtomicLong;

/**
 * Bounds the bytes, memory and parsing of the gRPC requests that need no node certificate. Nodes'
 * streams last as long as the nodes, so they have no limit in total.
 */
final class GrpcRequestLimits extends SimpleDecoratingHttpService {
    private static final String IDENTITY = "identity";

    GrpcRequestLimits(HttpService grpc) {
        super(grpc);
    }

    /** The server would otherwise read a whole unary request before any check or limit. */
    @Override
    public ExchangeType exchangeType(RoutingContext routing) {
        return super.exchangeType(routing).isResponseStreaming()
                ? ExchangeType.BIDI_STREAMING
                : ExchangeType.REQUEST_STREAMING;
    }

    @Override
    public HttpResponse serve(ServiceRequestContext context, HttpRequest request) throws Exception {
        int maxBytes = maxBytes(context.config().route().patternString().substring(1));
        context.clearRequestTimeout();
        context.setMaxRequestLength(0); // its status 413 would be no gRPC response
        if (maxBytes == 0) {
            return unwrap().serve(context, request);
        }
        AtomicLong received = new AtomicLong();
        HttpRequest metered =
                RequestMemory.of(context)
                        .meter(
                                request.peekData(data ->
                                        checkSize(received.addAndGet(data.length()), maxBytes)))
                        .mapError(failure ->
                                failure instanceof InvalidRequestException busy
                                        ? unavailable(busy)
                                        : failure);
        context.updateRequest(metered);
        return unwrap().serve(context, metered);
    }

    /** Returns the service with a check of each decompressed request before it is parsed. */
    static ServerServiceDefinition checked(BindableService service) {
        ServerServiceDefinition original = service.bindService();
        var checked = ServerServiceDefinition.builder(original.getServiceDescriptor().getName());
        original.getMethods().forEach(method -> checked.addMethod(checked(method)));
        return checked.build();
    }

    private static <Q, A> ServerMethodDefinition<Q, A> checked(ServerMethodDefinition<Q, A> bound) {
        MethodDescriptor<Q, A> method = bound.getMethodDescriptor();
        int maxBytes = maxBytes(method.getFullMethodName());
        if (maxBytes == 0) {
            return bound;
        }
        var requests =
                new CheckingMarshaller<>(
                        (PrototypeMarshaller<Q>) method.getRequestMarshaller(), maxBytes);
        return ServerMethodDefinition.create(
                method.toBuilder(requests, method.getResponseMarshaller()).build(),
                (call, headers) ->
                        meterDecompressed(bound.getServerCallHandler().startCall(call, headers)));
    }

    /** A compressed request takes more memory than the bytes that {@link #serve} has counted. */
    private static <Q> ServerCall.Listener<Q> meterDecompressed(ServerCall.Listener<Q> listener) {
        ServiceRequestContext context = ServiceRequestContext.current();
        if (context.request().headers().get("grpc-encoding", IDENTITY).equals(IDENTITY)) {
            return listener;
        }
        return new SimpleForwardingServerCallListener<>(listener) {
            @Override
            public void onMessage(Q request) {
                try {
                    RequestMemory.of(context).reserve(((Message) request).getSerializedSize());
                } catch (InvalidRequestException busy) {
                    throw unavailable(busy);
                }
                super.onMessage(request);
            }
        };
    }

    /** Returns 0 for a method without a limit. */
    private static int maxBytes(String method) {
        if (AccessTable.forGrpcMethod(method)
                .filter(operation -> operation.permission().nodes() != null)
                .isPresent()) {
            return 0;
        }
        if (method.equals(ModelsGrpc.getFitMethod().getFullMethodName())) {
            return GatewayLimits.MAX_GRPC_MESSAGE_BYTES;
        }
        return switch (MethodDescriptor.extractFullServiceName(method)) {
            case GenerationGrpc.SERVICE_NAME, RestrictedGenerationGrpc.SERVICE_NAME ->
                    GatewayLimits.MAX_REQUEST_BYTES;
            case IdentityGrpc.SERVICE_NAME -> MembershipService.MAX_REQUEST_BYTES;
            case null, default -> GatewayLimits.MAX_ADMIN_REQUEST_BYTES;
        };
    }

    private static void checkSize(long bytes, int maxBytes) {
        if (bytes > maxBytes) {
            throw invalid("has more than " + maxBytes + " bytes");
        }
    }

    private static StatusRuntimeException unavailable(InvalidRequestException busy) {
        return Status.UNAVAILABLE.withDescription(busy.getMessage()).asRuntimeException();
    }

    private static StatusRuntimeException invalid(String problem) {
        return Status.INVALID_ARGUMENT
                .withDescription("The request " + problem + ".")
                .asRuntimeException();
    }

    /** It is no {@link PrototypeMarshaller}, which the server would bypass. */
    private record CheckingMarshaller<Q>(PrototypeMarshaller<Q> parser, int maxBytes)
            implements Marshaller<Q> {
        @Override
        public InputStream stream(Q request) {
            return parser.stream(request);
        }

        @Override
        public Q parse(InputStream stream) {
            try {
                byte[] bytes = stream.readNBytes(maxBytes + 1);
                checkSize(bytes.length, maxBytes);
                Message prototype = (Message) Objects.requireNonNull(parser.getMessagePrototype());
                countFields(
                        CodedInputStream.newInstance(bytes), prototype.getDescriptorForType(), 0);
                return parser.parse(new ByteArrayInputStream(bytes));
            } catch (IOException _) {
                throw invalid("is not a valid message of its type");
            }
        }
    }

    /** Returns the count with a message's fields. No request's type contains itself. */
    private static int countFields(CodedInputStream message, Descriptor type, int before)
            throws IOException {
        int count = before;
        for (int tag = message.readTag(); tag != 0; tag = message.readTag()) {
            if (++count > GatewayLimits.MAX_GRPC_FIELDS) {
                throw invalid("has more than " + GatewayLimits.MAX_GRPC_FIELDS + " fields");
            }
            FieldDescriptor field = type.findFieldByNumber(WireFormat.getTagFieldNumber(tag));
            int wireType = WireFormat.getTagWireType(tag);
            if (wireType == WireFormat.WIRETYPE_START_GROUP) {
                throw new InvalidProtocolBufferException("proto3 has no groups");
            } else if (wireType == WireFormat.WIRETYPE_LENGTH_DELIMITED
                    && field != null
                    && field.getType() == FieldDescriptor.Type.MESSAGE) {
                int outerLimit = message.pushLimit(message.readRawVarint32());
                count = countFields(message, field.getMessageType(), count);
                message.popLimit(outerLimit);
            } else {
                message.skipField(tag);
            }
        }
        return count;
    }
}
