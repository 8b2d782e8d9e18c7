package coop.sahkar.coordinator.gateway.admin;

import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.accounts.AttemptLimiter;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.accounts.SignupService;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.http.JsonService;
import coop.sahkar.coordinator.gateway.http.MethodRouter;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.coordinator.state.SignupProblem;
import coop.sahkar.coordinator.state.command.LogUnavailableException;
import coop.sahkar.governance.record.MissingSegmentException;
import coop.sahkar.proto.Problem;
import io.grpc.StatusRuntimeException;
import java.util.Map;
import java.util.Objects;
import java.util.Set;

/**
 * An administrative HTTP path that dispatches by method and maps refusals to HTTP errors. Requests
 * go through the same services as the command line's requests. The caller is identified only by the
 * API key in a header, so another site cannot forge requests from a browser that stores one.
 */
final class AdminEndpoint extends JsonService implements MethodRouter {
    private static final int RETRY_AFTER_MILLIS = 2_000;

    private final Map<HttpMethod, Handler> handlers;

    /** Handles one HTTP method of the path. May block on the replicated log. */
    @FunctionalInterface
    interface Handler {
        HttpResponse handle(AdminRequest request);
    }

    /** A fully received request. */
    record AdminRequest(ServiceRequestContext context, AggregatedHttpRequest request) {
        /**
         * The authenticated caller, with the reason in the query; not available on public paths.
         */
        Caller caller() {
            return Callers.of(context);
        }

        /** Like {@link #body}, but an empty body has no fields. */
        JsonFields optionalBody() {
            return request.content().isEmpty() ? new JsonFields(Json.object()) : body();
        }

        String pathParam(String name) {
            return String.valueOf(context.pathParam(name));
        }

        JsonFields body() {
            return new JsonFields(Json.object(request.content().array()));
        }
    }

    AdminEndpoint(Map<HttpMethod, Handler> handlers) {
        this.handlers = handlers;
    }

    @Override
    public Set<HttpMethod> methods() {
        return handlers.keySet();
    }

    @Override
    public HttpResponse handle(ServiceRequestContext context, AggregatedHttpRequest request) {
        HttpMethod method = request.method() == HttpMethod.HEAD ? HttpMethod.GET : request.method();
        Handler handler =
                Objects.requireNonNull(
                        handlers.get(method), "a row of the access table has no handler");
        return run(handler, new AdminRequest(context, request));
    }

    /** Runs a handler, and maps its refusals to HTTP errors. */
    static HttpResponse run(Handler handler, AdminRequest request) {
        ServiceRequestContext context = request.context();
        try {
            return handler.handle(request);
        } catch (SignupService.SignupException refused) {
            SignupProblem problem = refused.problem();
            return OpenAiErrors.httpError(
                    status(problem), String.valueOf(refused.getMessage()), problem.code());
        } catch (AttemptLimiter.LimitedException limited) {
            return OpenAiErrors.response(limited.problem());
        } catch (AccountService.RefusedException refused) {
            return refused(context, refused.reason(), String.valueOf(refused.getMessage()));
        } catch (InvalidRequestException invalid) {
            return OpenAiErrors.response(invalid.problem());
        } catch (IllegalArgumentException invalid) {
            return refused(
                    context, AccountService.Reason.INVALID, String.valueOf(invalid.getMessage()));
        } catch (StatusRuntimeException refused) {
            return OpenAiErrors.httpError(
                    503, "%s.".formatted(refused.getStatus().getDescription()), null);
        } catch (MissingSegmentException missing) {
            return OpenAiErrors.httpError(
                    503, "Cannot read: %s.".formatted(missing.getMessage()), "record_incomplete");
        } catch (LogUnavailableException unavailable) {
            return OpenAiErrors.response(
                    new Problem(
                            Problem.Kind.NOT_LEADER,
                            String.valueOf(unavailable.getMessage()),
                            "",
                            RETRY_AFTER_MILLIS));
        }
    }

    @Override
    protected int maxBodyBytes() {
        return GatewayLimits.MAX_ADMIN_REQUEST_BYTES;
    }

    @Override
    protected boolean usesWorkers() {
        return false;
    }

    private static int status(SignupProblem problem) {
        return switch (problem) {
            case NAME_INVALID -> 400;
            case SIGNUP_CLOSED, SIGNUP_FULL, SIGNUP_PAUSED, ADDRESS_BLOCKED, ACCOUNT_SUSPENDED ->
                    403;
            case INVITATION_UNKNOWN, RECOVERY_CODE_UNKNOWN -> 404;
            case NAME_TAKEN -> 409;
            case INVITATION_EXPIRED, INVITATION_REVOKED, INVITATION_USED -> 410;
        };
    }

    private static HttpResponse refused(
            ServiceRequestContext context, AccountService.Reason reason, String message) {
        return switch (reason) {
            case FORBIDDEN ->
                    Callers.of(context).authenticated()
                            ? OpenAiErrors.forbidden(message, "")
                            : OpenAiErrors.response(Problem.of(Problem.Kind.UNAUTHORIZED, message));
            case INVALID ->
                    OpenAiErrors.response(Problem.of(Problem.Kind.INVALID_REQUEST, message));
            case CONFLICT -> OpenAiErrors.httpError(409, message, "overtaken");
        };
    }
}
