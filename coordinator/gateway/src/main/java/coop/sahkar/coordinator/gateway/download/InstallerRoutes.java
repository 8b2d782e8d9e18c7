package coop.sahkar.coordinator.gateway.download;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpHeaderNames;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.MediaType;
import com.linecorp.armeria.common.ResponseHeaders;
import com.linecorp.armeria.common.util.TimeoutMode;
import com.linecorp.armeria.server.ServerBuilder;
import com.linecorp.armeria.server.ServerListener;
import com.linecorp.armeria.server.ServiceRequestContext;
import com.linecorp.armeria.server.file.HttpFile;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.gateway.core.DownloadSource;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.download.Archives.Archive;
import coop.sahkar.coordinator.gateway.http.ApiPaths;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.governance.reply.PoolReplies.InstallCommands;
import coop.sahkar.governance.reply.PoolReplies.Installer;
import coop.sahkar.proto.tls.DownloadSignature;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Arrays;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import java.util.stream.Collectors;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The routes of the installer. None needs an API key: they serve only free software. */
public final class InstallerRoutes {
    private static final Logger LOG = LoggerFactory.getLogger(InstallerRoutes.class);

    /** Limits packing and sending together. The installer resumes a download that exceeds it. */
    private static final Duration TIMEOUT = Duration.ofMinutes(15);

    private final GatewayPool pool;
    private final GatewayOptions options;
    private final BooleanSupplier trusted;
    private final String version;
    private final Archives archives;
    private final LlamaMirror llama;
    private final MavenRepository maven;
    private final ArchiveSender sender = new ArchiveSender();

    private InstallerRoutes(
            GatewayPool pool,
            GatewayOptions options,
            BooleanSupplier trusted,
            DownloadSource source) {
        this.pool = pool;
        this.options = options;
        this.trusted = trusted;
        version = source.version();
        archives = new Archives(source);
        maven = new MavenRepository(source);
        llama = new LlamaMirror(source, pool.time());
    }

    /**
     * Mounts the routes, if the gateway runs from a distribution.
     *
     * @param trusted whether the gateway currently has a publicly trusted certificate
     */
    public static void mount(
            ServerBuilder builder,
            GatewayPool pool,
            GatewayOptions options,
            BooleanSupplier trusted) {
        DownloadSource source = options.downloads();
        if (source == null) {
            return;
        }
        InstallerRoutes routes = new InstallerRoutes(pool, options, trusted, source);
        builder.service(
                ApiPaths.INSTALLER,
                (context, _) -> HttpResponse.of(routes::describe, context.blockingTaskExecutor()));
        builder.service(
                "/install.sh",
                (context, _) -> routes.signed(context, "", routes.scripts(context).sh()));
        builder.service(
                "/install.ps1",
                (context, _) -> routes.signed(context, "", routes.scripts(context).powershell()));
        builder.service("/download/manifest", (context, _) -> routes.manifest(context));
        builder.service("/download/{file}", (context, _) -> routes.download(context));
        builder.service(
                "/download/llama/{release}/{file}", (context, _) -> routes.downloadLlama(context));
        builder.service(
                "/maven/coop/sahkar/{artifact}/{file}", (context, _) -> routes.maven(context));
        builder.service(
                "/maven/coop/sahkar/{artifact}/{version}/{file}",
                (context, _) -> routes.maven(context));
        builder.serverListener(
                ServerListener.builder()
                        .whenStopping(_ -> {
                            routes.archives.close();
                            routes.llama.close();
                        })
                        .build());
    }

    private HttpResponse describe() {
        if (options.publicAddress() != null) {
            archives.prepare(); // A donor is about to paste the command.
        }
        Optional<String> mavenVersion = Optional.empty();
        try {
            mavenVersion = Optional.of(maven.version());
        } catch (IOException e) {
            LOG.warn("Cannot read the Java library: {}", e.toString());
        }
        List<String> platforms =
                Archives.PLATFORMS.stream()
                        .filter(name -> archives.platforms().contains(name) || llama.offers(name))
                        .toList();
        Optional<InstallCommands> lan =
                Optional.ofNullable(options.home())
                        .filter(home -> !home.lanAddress().equals(home.publicAddress()))
                        .map(home -> commands(home.lanAddress().url(), false));
        return Json.reply(
                new Installer(
                        version,
                        mavenVersion,
                        platforms,
                        commands(options.baseUrl(pool), trusted.getAsBoolean()),
                        lan));
    }

    private InstallCommands commands(String baseUrl, boolean isTrusted) {
        InstallScripts scripts = scripts(baseUrl);
        return new InstallCommands(
                scripts.shCommand(isTrusted), scripts.powershellCommand(isTrusted));
    }

    /**
     * Lists the version, and then those archives in {@code ?archives=} that exist, each as a line
     * of name, SHA-256, size and unpacked size. It is plain text because a shell parses it.
     */
    private HttpResponse manifest(ServiceRequestContext context) {
        context.setRequestTimeout(TimeoutMode.SET_FROM_NOW, TIMEOUT);
        String names = context.queryParams().get("archives", "sahkar");
        List<CompletableFuture<Optional<Archive>>> requested =
                Arrays.stream(names.split(",")).distinct().map(archives::get).toList();
        return HttpResponse.of(
                CompletableFuture.allOf(requested.toArray(CompletableFuture<?>[]::new))
                        .thenApply(_ ->
                                requested.stream()
                                        .flatMap(archive -> archive.join().stream())
                                        .map(InstallerRoutes::manifestLine)
                                        .collect(Collectors.joining()))
                        .thenApply(lines ->
                                signed(
                                        context,
                                        "?archives=" + names,
                                        "version " + version + "\n" + lines))
                        .exceptionally(_ -> packingFailed()));
    }

    /**
     * Signs the response if the request has a nonce and the pool has a CA. Otherwise the text stays
     * the same for every request, as the checksum in an install command requires.
     *
     * @param query the part of the query that selects the text
     */
    private HttpResponse signed(ServiceRequestContext context, String query, String body) {
        String nonce = context.queryParams().get("nonce");
        if (nonce == null) {
            return text(body);
        }
        if (!DownloadSignature.isNonce(nonce)) {
            return OpenAiErrors.httpError(400, "Give 'nonce' as 32 lower-case hex digits.", null);
        }
        String target = context.path() + query;
        return text(
                pool.transport()
                        .tls()
                        .map(tls -> DownloadSignature.sign(body, target, nonce, tls.credentials()))
                        .orElse(body));
    }

    static String manifestLine(Archive archive) {
        return "%s %s %s %s\n"
                .formatted(
                        archive.name(), archive.sha256(), archive.bytes(), archive.unpackedBytes());
    }

    private HttpResponse download(ServiceRequestContext context) {
        context.setRequestTimeout(TimeoutMode.SET_FROM_NOW, TIMEOUT);
        String name = String.valueOf(context.pathParam("file")).replaceFirst("\\.tar\\.gz$", "");
        return HttpResponse.of(
                archives.get(name)
                        .thenApply(found ->
                                found.map(archive -> sender.send(context, archive))
                                        .orElseGet(InstallerRoutes::notFound))
                        .exceptionally(_ -> packingFailed()));
    }

    private HttpResponse downloadLlama(ServiceRequestContext context) {
        context.setRequestTimeout(TimeoutMode.SET_FROM_NOW, TIMEOUT);
        String path = context.pathParam("release") + "/" + context.pathParam("file");
        return HttpResponse.of(llama.respond(path, archive -> sender.send(context, archive)));
    }

    private HttpResponse maven(ServiceRequestContext context) {
        context.setRequestTimeout(TimeoutMode.SET_FROM_NOW, TIMEOUT);
        List<String> path =
                Stream.of("artifact", "version", "file")
                        .flatMap(name -> Stream.ofNullable(context.pathParam(name)))
                        .toList();
        return HttpResponse.of(
                () -> {
                    try {
                        Optional<Path> file = maven.find(path);
                        return file.isEmpty()
                                ? notFound()
                                : HttpFile.of(file.get())
                                        .asService()
                                        .serve(context, context.request());
                    } catch (Exception e) {
                        LOG.warn("Cannot serve the Java library: {}", e.toString());
                        return packingFailed();
                    }
                },
                context.blockingTaskExecutor());
    }

    private static HttpResponse notFound() {
        return OpenAiErrors.httpError(404, "This pool has no such download.", "unknown_path");
    }

    private static HttpResponse packingFailed() {
        return OpenAiErrors.httpError(
                500, "The coordinator cannot pack this download; its log has the reason.", null);
    }

    /**
     * A script that came from one of a home pool's own addresses downloads the rest from there too.
     */
    private InstallScripts scripts(ServiceRequestContext context) {
        String dialed = String.valueOf(context.request().authority());
        GatewayOptions.Home home = options.home();
        return scripts(
                home != null && home.isOwnAddress(dialed)
                        ? "https://" + dialed
                        : options.baseUrl(pool));
    }

    private InstallScripts scripts(String baseUrl) {
        String authority =
                pool.transport().tls().map(tls -> tls.credentials().authorityPem()).orElse("");
        return new InstallScripts(baseUrl, authority);
    }

    private static HttpResponse text(String body) {
        return HttpResponse.of(
                ResponseHeaders.builder(200)
                        .contentType(MediaType.PLAIN_TEXT_UTF_8)
                        .set(HttpHeaderNames.CACHE_CONTROL, "no-store")
                        .set(HttpHeaderNames.X_CONTENT_TYPE_OPTIONS, "nosniff")
                        .build(),
                HttpData.of(StandardCharsets.UTF_8, body));
    }
}
