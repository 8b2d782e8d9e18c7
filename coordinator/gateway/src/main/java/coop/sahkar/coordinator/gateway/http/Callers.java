package coop.sahkar.coordinator.gateway.http;

import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.common.QueryParams;
import com.linecorp.armeria.common.RequestHeaders;
import com.linecorp.armeria.common.RequestHeadersBuilder;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.base.ApiKeyFormat;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.accounts.CacheOptions;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.common.ClientAddresses;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Shares;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import io.netty.util.AttributeKey;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.function.Supplier;
import java.util.function.UnaryOperator;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Stores a request's caller and visibility in its context, for HTTP and gRPC. */
public final class Callers {
    /** The headers and query parameters in which clients send an API key, besides Authorization. */
    private static final Pattern KEY_FIELD =
            Pattern.compile(
                    "(?i)(.*[-_])?api[-_]?key|key|access_token|x-auth-token|authentication");

    private static final AttributeKey<Caller> CALLER =
            AttributeKey.valueOf(Callers.class, "CALLER");

    private static final AttributeKey<ApiKeyAuthenticator> AUTHENTICATOR =
            AttributeKey.valueOf(Callers.class, "AUTHENTICATOR");

    private static final AttributeKey<PageVisibility> VISIBILITY =
            AttributeKey.valueOf(Callers.class, "VISIBILITY");

    private static final AttributeKey<Supplier<GuestView>> GUEST =
            AttributeKey.valueOf(Callers.class, "GUEST");

    private Callers() {}

    /** Returns how much a request's caller may see; nothing before an interceptor has run. */
    public static PageVisibility visibility(ServiceRequestContext context) {
        return Objects.requireNonNullElse(context.attr(VISIBILITY), PageVisibility.NOTHING);
    }

    public static void setVisibility(ServiceRequestContext context, PageVisibility visibility) {
        context.setAttr(VISIBILITY, visibility);
    }

    /** Returns the view of the guest whose API key or worker's certificate a request carries. */
    public static Optional<GuestView> guest(ServiceRequestContext context) {
        return Optional.ofNullable(context.attr(GUEST)).map(Supplier::get);
    }

    /** Returns the ids of the workers that a request's caller owns as a guest. */
    public static Set<String> guestWorkers(ServiceRequestContext context) {
        return guest(context).map(GuestView::workers).orElse(Set.of());
    }

    /**
     * Marks a request as a guest's. Most requests never need the view, so it is supplied lazily.
     */
    public static void setGuest(ServiceRequestContext context, Supplier<GuestView> view) {
        context.setAttr(GUEST, view);
    }

    /** Marks the stored caller, if the request has one, as one of the pool's nodes. */
    public static void markAsNode(ServiceRequestContext context) {
        if (context.hasAttr(CALLER)) {
            context.setAttr(CALLER, of(context).asNode());
        }
    }

    /** Marks the stored caller, if the request has one, as a program on this machine. */
    public static void markAsLocal(ServiceRequestContext context) {
        if (context.hasAttr(CALLER)) {
            context.setAttr(CALLER, of(context).asLocal());
        }
    }

    /** Attaches the reason for the public record to the stored caller. */
    public static void setReason(ServiceRequestContext context, String reason) {
        context.setAttr(CALLER, of(context).withReason(reason));
    }

    /** Returns the caller of a request that has been authenticated. */
    public static Caller of(ServiceRequestContext context) {
        return Objects.requireNonNull(context.attr(CALLER), "the request was not authenticated");
    }

    /** Returns a request's caller; empty if its key was refused or not checked. */
    public static Optional<Caller> find(ServiceRequestContext context) {
        return Optional.ofNullable(context.attr(CALLER));
    }

    /** Returns what a request counts against: its caller's account, or else its network. */
    public static String accountOrAddress(ServiceRequestContext context) {
        return find(context)
                .map(Caller::account)
                .orElseGet(() -> ApiKeyAuthenticator.network(ClientAddresses.of(context)));
    }

    /** Opens a lease for a request, which may have no caller. */
    public static Shares.Lease lease(Shares shares, ServiceRequestContext context) {
        return find(context)
                .map(shares::open)
                .orElseGet(() -> shares.open(accountOrAddress(context), false));
    }

    /** Returns the API key that a request carries, valid or not; empty if there is none. */
    public static String key(RequestHeaders headers) {
        return ApiKeyAuthenticator.presentedKey(authorization(headers), otherCredentials(headers));
    }

    /** Returns the hash of the API key that a request carries. */
    public static String keyHash(ServiceRequestContext context) {
        return ApiKeyFormat.hash(key(context.request().headers()));
    }

    /** Checks a request's API key. */
    public static ApiKeyAuthenticator.Result authenticate(
            ApiKeyAuthenticator authenticator, ServiceRequestContext context) {
        RequestHeaders headers = context.request().headers();
        return authenticator.authenticate(
                authorization(headers), otherCredentials(headers), ClientAddresses.of(context));
    }

    /** Leaves one key in the headers, in the form that every release reads; none if it is empty. */
    public static void replaceKey(RequestHeadersBuilder headers, String key) {
        headers.names().stream()
                .filter(name -> KEY_FIELD.matcher(name).matches())
                .toList()
                .forEach(headers::remove);
        headers.remove(HttpHeaderNames.AUTHORIZATION);
        if (!key.isEmpty()) {
            headers.set(HttpHeaderNames.AUTHORIZATION, "Bearer " + key);
        }
    }

    private static String authorization(RequestHeaders headers) {
        return String.join(" ", headers.getAll(HttpHeaderNames.AUTHORIZATION));
    }

    private static String otherCredentials(RequestHeaders headers) {
        int query = headers.path().indexOf('?');
        QueryParams parameters =
                QueryParams.fromQueryString(query < 0 ? "" : headers.path().substring(query + 1));
        return Stream.concat(headers.stream(), parameters.stream())
                .filter(field -> KEY_FIELD.matcher(field.getKey()).matches())
                .map(Map.Entry::getValue)
                .collect(Collectors.joining(" "));
    }

    /** Stores a request's caller, if it was accepted. */
    public static void store(
            ServiceRequestContext context,
            ApiKeyAuthenticator authenticator,
            ApiKeyAuthenticator.Result result) {
        if (result instanceof ApiKeyAuthenticator.Result.Accepted(Caller caller)) {
            context.setAttr(CALLER, caller);
            context.setAttr(AUTHENTICATOR, authenticator);
        }
    }

    /** Stores how a request wants to be cached and scheduled. */
    public static void setOptions(ServiceRequestContext context, CacheOptions cache, boolean flex) {
        context.setAttr(CALLER, of(context).withCache(cache).withFlex(flex));
    }

    /** Replaces the stored caller. */
    public static void update(ServiceRequestContext context, UnaryOperator<Caller> change) {
        context.setAttr(CALLER, change.apply(of(context)));
    }

    /**
     * Narrows the stored caller's {@code served_by} list.
     *
     * @throws InvalidRequestException if the list is invalid, or no account is left
     */
    static void restrict(ServiceRequestContext context, List<String> servedBy) {
        switch (Objects.requireNonNull(context.attr(AUTHENTICATOR))
                .restrict(of(context), servedBy)) {
            case ApiKeyAuthenticator.Result.Accepted(Caller caller) ->
                    context.setAttr(CALLER, caller);
            case ApiKeyAuthenticator.Result.Refused(var problem) ->
                    throw new InvalidRequestException(problem);
        }
    }
}
