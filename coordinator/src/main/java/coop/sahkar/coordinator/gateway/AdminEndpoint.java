package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.state.LogUnavailableException;
import coop.sahkar.proto.Problem;
import io.grpc.StatusRuntimeException;
import java.util.Map;
import java.util.stream.Collectors;

/**
 * A path whose calls the desks decide about, just as those of the command line: who may do what,
 * and what the log says to it. The caller is known by the key in a header and by nothing else, so
 * no other site can act for somebody whose browser keeps one.
 */
final class AdminEndpoint extends JsonService {
    private static final int RETRY_MILLIS = 2_000;

    private final Map<HttpMethod, Handler> calls;

    /** One thing that can be asked there. It may wait for the log. */
    @FunctionalInterface
    interface Handler {
        /** Does it, and tells what came of it. */
        HttpResponse answer(AdminRequest asked);
    }

    /** A request that has come, and whose it is. */
    record AdminRequest(
            Caller caller, ServiceRequestContext context, AggregatedHttpRequest request) {
        /** What its path names. */
        String named(String part) {
            return String.valueOf(context.pathParam(part));
        }

        JsonFields body() {
            return new JsonFields(Json.object(request.content().array()));
        }
    }

    AdminEndpoint(Map<HttpMethod, Handler> calls) {
        this.calls = calls;
    }

    @Override
    HttpResponse answer(ServiceRequestContext context, AggregatedHttpRequest whole) {
        Handler call = calls.get(whole.method());
        if (call == null) {
            String taken =
                    calls.keySet().stream()
                            .map(HttpMethod::name)
                            .sorted()
                            .collect(Collectors.joining(" or "));
            return OpenAiErrors.plain(
                    405, "This path takes %s, not %s.".formatted(taken, whole.method()), null);
        }
        Caller caller = Callers.of(context);
        try {
            return call.answer(new AdminRequest(caller, context, whole));
        } catch (AccountService.RefusedException refused) {
            return refused(caller, refused.why(), String.valueOf(refused.getMessage()));
        } catch (InvalidRequestException wrong) {
            return OpenAiErrors.response(wrong.problem());
        } catch (IllegalArgumentException wrong) {
            return refused(caller, AccountService.Reason.WRONG, String.valueOf(wrong.getMessage()));
        } catch (StatusRuntimeException refused) {
            return OpenAiErrors.plain(
                    503, "%s.".formatted(refused.getStatus().getDescription()), null);
        } catch (LogUnavailableException away) {
            return OpenAiErrors.response(
                    new Problem(
                            Problem.Kind.NOT_LEADER,
                            String.valueOf(away.getMessage()),
                            "",
                            RETRY_MILLIS));
        }
    }

    private static HttpResponse refused(Caller caller, AccountService.Reason why, String sentence) {
        return switch (why) {
            case FORBIDDEN ->
                    caller.keyed()
                            ? OpenAiErrors.forbidden(sentence, "")
                            : OpenAiErrors.response(
                                    Problem.of(Problem.Kind.UNAUTHORIZED, sentence));
            case WRONG -> OpenAiErrors.response(Problem.of(Problem.Kind.INVALID_REQUEST, sentence));
            case OVERTAKEN -> OpenAiErrors.plain(409, sentence, "overtaken");
        };
    }
}
