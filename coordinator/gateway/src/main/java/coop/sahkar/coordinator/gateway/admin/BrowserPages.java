package coop.sahkar.coordinator.gateway.admin;

import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.MediaType;
import com.linecorp.armeria.common.RequestHeaders;
import com.linecorp.armeria.common.ResponseHeaders;
import com.linecorp.armeria.common.ResponseHeadersBuilder;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.gateway.http.HttpErrorHandler;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.coordinator.gateway.page.PageFiles;
import coop.sahkar.coordinator.gateway.page.PageFiles.PageFile;
import coop.sahkar.governance.PoolProfile;
import java.util.List;
import java.util.Optional;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import org.jspecify.annotations.Nullable;

/** Serves the web UI, which shows nothing that the HTTP API does not also provide. */
public final class BrowserPages {
    /** The paths of the UI's pages other than the chat, which is at {@code /}. */
    public static final List<String> PAGE_PATHS =
            List.of("/pool", "/join", "/together", "/operate", "/account", "/invite", "/help");

    /** The path pattern of the UI's static assets. */
    public static final String ASSET_PATH = "/page/{digest}/{name}";

    /**
     * The UI may only run its own scripts and connect to this coordinator. Model output can never
     * become a script, and no other host is contacted.
     */
    private static final String CONTENT_SECURITY_POLICY =
            "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:;"
                    + " connect-src 'self'; base-uri 'none'; form-action 'none';"
                    + " frame-ancestors 'none'; require-trusted-types-for 'script';"
                    + " trusted-types dompurify sahkar";

    private static final Pattern ESCAPED_INVITATION =
            Pattern.compile("^/invite/?%(?:25)?23([\\w.-]{1,128})");

    private static final String CACHE_FOREVER = "public, max-age=31536000, immutable";

    private static final String DEFAULT_TITLE = "Sahkar";
    private static final String DEFAULT_DESCRIPTION =
            "Language models on computers that people lend.";

    private @Nullable PageFiles loaded;
    private @Nullable Shell shell;

    /** The compressed HTML page for a profile. */
    private record Shell(PoolProfile profile, PageFile file) {}

    /** Loads the assets lazily, since most coordinators only serve API clients. */
    private synchronized PageFiles files() {
        PageFiles cached = loaded;
        if (cached == null) {
            cached = PageFiles.read();
            loaded = cached;
        }
        return cached;
    }

    private synchronized PageFile shell(PoolProfile profile) {
        Shell cached = shell;
        if (cached == null || !cached.profile().equals(profile)) {
            String title = profile.name().isEmpty() ? DEFAULT_TITLE : profile.name();
            String description =
                    profile.description().isEmpty() ? DEFAULT_DESCRIPTION : profile.description();
            cached = new Shell(profile, files().shell(title, description));
            shell = cached;
        }
        return cached.file();
    }

    /** Returns whether the request comes from a browser rather than an API client. */
    public static boolean acceptsHtml(ServiceRequestContext context) {
        String accepted = context.request().headers().get(HttpHeaderNames.ACCEPT, "");
        return accepted.contains("text/html");
    }

    /** Serves the single-page shell, which selects its view from the URL. */
    public HttpResponse page(ServiceRequestContext context, PoolProfile profile) {
        return response(context, shell(profile), "no-cache");
    }

    /**
     * Sends a browser on to an invitation link in which a mail program has escaped the {@code #},
     * or added a slash.
     */
    public static Optional<HttpResponse> repairInvitation(ServiceRequestContext context) {
        Matcher link = ESCAPED_INVITATION.matcher(context.path());
        boolean escaped = link.lookingAt();
        return escaped || context.path().equals("/invite/")
                ? Optional.of(
                        HttpResponse.of(
                                ResponseHeaders.builder(303)
                                        .set(
                                                HttpHeaderNames.LOCATION,
                                                escaped ? "/invite#" + link.group(1) : "/invite")
                                        .set(HttpHeaderNames.CACHE_CONTROL, "no-store")
                                        .build()))
                : Optional.empty();
    }

    /** Serves a static asset. */
    public HttpResponse file(ServiceRequestContext context) {
        PageFiles files = files();
        @Nullable PageFile file = files.file(String.valueOf(context.pathParam("name")));
        if (file == null) {
            return OpenAiErrors.httpError(404, HttpErrorHandler.NOT_FOUND_MESSAGE, "unknown_path");
        }
        boolean current = files.digest().equals(context.pathParam("digest"));
        return response(context, file, current ? CACHE_FOREVER : "no-store");
    }

    private static HttpResponse response(
            ServiceRequestContext context, PageFile file, String cacheControl) {
        RequestHeaders requestHeaders = context.request().headers();
        boolean gzip = requestHeaders.get(HttpHeaderNames.ACCEPT_ENCODING, "").contains("gzip");
        ResponseHeadersBuilder headers =
                ResponseHeaders.builder(200)
                        .contentType(MediaType.parse(file.type()))
                        .set(HttpHeaderNames.CACHE_CONTROL, cacheControl)
                        .set(HttpHeaderNames.VARY, "accept, accept-encoding")
                        .set(HttpHeaderNames.CONTENT_SECURITY_POLICY, CONTENT_SECURITY_POLICY)
                        .set(HttpHeaderNames.X_CONTENT_TYPE_OPTIONS, "nosniff")
                        .set(HttpHeaderNames.REFERRER_POLICY, "no-referrer");
        if (gzip) {
            headers.set(HttpHeaderNames.CONTENT_ENCODING, "gzip");
        }
        return HttpResponse.of(headers.build(), gzip ? file.gzipped() : file.plain());
    }
}
