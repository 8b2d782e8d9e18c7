package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.MediaType;
import com.linecorp.armeria.common.RequestHeaders;
import com.linecorp.armeria.common.ResponseHeaders;
import com.linecorp.armeria.common.ResponseHeadersBuilder;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.page.PageFiles;
import coop.sahkar.coordinator.page.PageFiles.PageFile;
import org.jspecify.annotations.Nullable;

/** The pages for people with a browser, which show nothing that the routes for programs lack. */
final class BrowserPages {
    /** Under it lie the files that a page is made of. */
    static final String FILES = "/page/{digest}/{name}";

    /**
     * What a page may do: run our own scripts, and speak with this coordinator. Nothing that a
     * model writes becomes a script, and nothing is asked of another host.
     */
    private static final String POLICY =
            "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self' data:;"
                    + " connect-src 'self'; base-uri 'none'; form-action 'none';"
                    + " frame-ancestors 'none'; require-trusted-types-for 'script';"
                    + " trusted-types dompurify sahkar";

    private static final String FOR_EVER = "public, max-age=31536000, immutable";

    private @Nullable PageFiles read;

    /** They are read when first somebody looks: most coordinators are asked by programs only. */
    private synchronized PageFiles files() {
        PageFiles known = read;
        if (known == null) {
            known = PageFiles.read();
            read = known;
        }
        return known;
    }

    /** Whether it is a browser that asks for a page, and not a program. */
    static boolean wanted(ServiceRequestContext context) {
        String accepted = context.request().headers().get(HttpHeaderNames.ACCEPT, "");
        return accepted.contains("text/html");
    }

    /** The page; which part of it is shown, it finds out by its own address. */
    HttpResponse page(ServiceRequestContext context) {
        return response(context, files().shell(), "no-cache");
    }

    /** One of the files that it is made of. */
    HttpResponse file(ServiceRequestContext context) {
        PageFiles files = files();
        @Nullable PageFile file = files.file(String.valueOf(context.pathParam("name")));
        if (file == null) {
            return OpenAiErrors.plain(404, HttpErrorHandler.NOTHING_HERE, "unknown_path");
        }
        boolean current = files.digest().equals(context.pathParam("digest"));
        return response(context, file, current ? FOR_EVER : "no-store");
    }

    private static HttpResponse response(
            ServiceRequestContext context, PageFile file, String caching) {
        RequestHeaders asked = context.request().headers();
        boolean gzip = asked.get(HttpHeaderNames.ACCEPT_ENCODING, "").contains("gzip");
        ResponseHeadersBuilder headers =
                ResponseHeaders.builder(200)
                        .contentType(MediaType.parse(file.type()))
                        .set(HttpHeaderNames.CACHE_CONTROL, caching)
                        .set(HttpHeaderNames.VARY, "accept, accept-encoding")
                        .set(HttpHeaderNames.CONTENT_SECURITY_POLICY, POLICY)
                        .set(HttpHeaderNames.X_CONTENT_TYPE_OPTIONS, "nosniff")
                        .set(HttpHeaderNames.REFERRER_POLICY, "no-referrer");
        if (gzip) {
            headers.set(HttpHeaderNames.CONTENT_ENCODING, "gzip");
        }
        return HttpResponse.of(headers.build(), gzip ? file.gzipped() : file.plain());
    }
}
