package coop.sahkar.coordinator.gateway.http;

import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.accounts.ServedBy;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.proto.v1.GenerateRequest;
import java.util.List;
import tools.jackson.databind.node.ObjectNode;

/**
 * Applies a request's {@code served_by} header and field to its authenticated caller. Each narrows
 * the list; an invalid one throws {@link InvalidRequestException}. A request with tools reaches
 * guests' workers only by explicit choice, because its caller will run the calls.
 */
public final class ServedByReader {
    /** In a request, a {@code served_by} list. In a response, which kind of workers served it. */
    public static final String HEADER = "x-sahkar-served-by";

    private ServedByReader() {}

    /** Returns the caller of a gRPC generation. */
    public static Caller applyToGrpc(ServiceRequestContext context, GenerateRequest request) {
        if (request.getChat().getToolsCount() > 0) {
            Callers.update(context, Caller::forTools);
        }
        return applyToGrpc(context, request.getServedByList());
    }

    /** Returns the caller of a gRPC call, whose field is empty if it is absent. */
    public static Caller applyToGrpc(ServiceRequestContext context, List<String> field) {
        applyHeader(context);
        if (!field.isEmpty()) {
            Callers.restrict(context, field);
        }
        return Callers.of(context);
    }

    static void applyToJson(ServiceRequestContext context, JsonFields fields) {
        applyHeader(context);
        // Every API has its tools in this field.
        if (!fields.object().path("tools").isEmpty()) {
            Callers.update(context, Caller::forTools);
        }
        applyField(context, fields);
        // Ollama's clients put extra parameters here.
        if (fields.get("options") instanceof ObjectNode options) {
            applyField(context, new JsonFields(options));
        }
    }

    private static void applyField(ServiceRequestContext context, JsonFields fields) {
        fields.names(ServedBy.FIELD).ifPresent(names -> Callers.restrict(context, names));
    }

    private static void applyHeader(ServiceRequestContext context) {
        List<String> values = context.request().headers().getAll(HEADER);
        if (!values.isEmpty()) {
            Callers.restrict(context, List.of(String.join(",", values).split(",", -1)));
        }
    }
}
