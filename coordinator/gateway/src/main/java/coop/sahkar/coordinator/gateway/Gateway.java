package coop.sahkar.coordinator.gateway;

import com.google.common.collect.Iterables;
import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.MediaType;
import com.linecorp.armeria.common.grpc.GrpcSerializationFormats;
import com.linecorp.armeria.common.util.BlockingTaskExecutor;
import com.linecorp.armeria.server.HttpService;
import com.linecorp.armeria.server.Route;
import com.linecorp.armeria.server.Server;
import com.linecorp.armeria.server.ServerBuilder;
import com.linecorp.armeria.server.ServerListener;
import com.linecorp.armeria.server.ServiceBindingBuilder;
import com.linecorp.armeria.server.cors.CorsService;
import com.linecorp.armeria.server.cors.CorsServiceBuilder;
import com.linecorp.armeria.server.grpc.GrpcService;
import com.linecorp.armeria.server.grpc.GrpcServiceBuilder;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.gateway.admin.AccountRoutes;
import coop.sahkar.coordinator.gateway.admin.AccountsGrpcService;
import coop.sahkar.coordinator.gateway.admin.AssemblyRoutes;
import coop.sahkar.coordinator.gateway.admin.BrowserPages;
import coop.sahkar.coordinator.gateway.admin.InvitationRoutes;
import coop.sahkar.coordinator.gateway.admin.LedgerRoute;
import coop.sahkar.coordinator.gateway.admin.MachineRoutes;
import coop.sahkar.coordinator.gateway.admin.MemberRoutes;
import coop.sahkar.coordinator.gateway.admin.ModerationRoutes;
import coop.sahkar.coordinator.gateway.admin.OperatorRoutes;
import coop.sahkar.coordinator.gateway.admin.PeopleRoutes;
import coop.sahkar.coordinator.gateway.admin.PolicyPage;
import coop.sahkar.coordinator.gateway.admin.PoolMonitor;
import coop.sahkar.coordinator.gateway.admin.PoolPages;
import coop.sahkar.coordinator.gateway.admin.PoolRoutes;
import coop.sahkar.coordinator.gateway.admin.ProfileRoutes;
import coop.sahkar.coordinator.gateway.admin.RecordRoute;
import coop.sahkar.coordinator.gateway.anthropic.AnthropicService;
import coop.sahkar.coordinator.gateway.completion.CompletionDispatcher;
import coop.sahkar.coordinator.gateway.completion.CompletionHeaders;
import coop.sahkar.coordinator.gateway.completion.RateLimitHeaders;
import coop.sahkar.coordinator.gateway.completion.RateLimiter;
import coop.sahkar.coordinator.gateway.completion.ResumableStreamRegistry;
import coop.sahkar.coordinator.gateway.core.GatewayException;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.GatewayOptions;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.ModelResolver;
import coop.sahkar.coordinator.gateway.core.Sunset;
import coop.sahkar.coordinator.gateway.download.InstallerRoutes;
import coop.sahkar.coordinator.gateway.forward.ForwardedCallers;
import coop.sahkar.coordinator.gateway.forward.Forwarder;
import coop.sahkar.coordinator.gateway.generation.GatewayMetrics;
import coop.sahkar.coordinator.gateway.generation.GenerationRunner;
import coop.sahkar.coordinator.gateway.generation.ProbeClient;
import coop.sahkar.coordinator.gateway.generation.TokenizerClient;
import coop.sahkar.coordinator.gateway.http.ApiPaths;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.http.HttpErrorHandler;
import coop.sahkar.coordinator.gateway.http.InFlightRequests;
import coop.sahkar.coordinator.gateway.http.RefusedBodies;
import coop.sahkar.coordinator.gateway.http.RequestIds;
import coop.sahkar.coordinator.gateway.http.RequestMemory;
import coop.sahkar.coordinator.gateway.http.ServedByReader;
import coop.sahkar.coordinator.gateway.http.Viewers;
import coop.sahkar.coordinator.gateway.http.VisibilityPolicy;
import coop.sahkar.coordinator.gateway.image.ChatImages;
import coop.sahkar.coordinator.gateway.llamaserver.LlamaServerService;
import coop.sahkar.coordinator.gateway.llamaserver.RerankService;
import coop.sahkar.coordinator.gateway.llamaserver.TokenizerService;
import coop.sahkar.coordinator.gateway.ollama.OllamaModels;
import coop.sahkar.coordinator.gateway.ollama.OllamaService;
import coop.sahkar.coordinator.gateway.openai.CompletionService;
import coop.sahkar.coordinator.gateway.openai.TokenCountService;
import coop.sahkar.coordinator.gateway.page.WorkerPseudonyms;
import coop.sahkar.coordinator.gateway.responses.ResponsesService;
import coop.sahkar.coordinator.gateway.tls.PublicCertificates;
import coop.sahkar.coordinator.operator.OperatorTools;
import coop.sahkar.governance.PoolProfile;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.NodeTls;
import coop.sahkar.proto.v1.RelayGrpc;
import coop.sahkar.proto.v1.WorkerControlGrpc;
import io.grpc.BindableService;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
import io.netty.channel.ChannelOption;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.ServerSocket;
import java.security.SecureRandom;
import java.util.List;
import java.util.Objects;
import java.util.concurrent.CompletionException;
import java.util.concurrent.ExecutionException;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.TimeoutException;
import java.util.function.Function;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The pool's API server: HTTP/1.1, HTTP/2, server-sent events and gRPC on one port. */
public final class Gateway implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Gateway.class);

    /** It never blocks, and has its own threads, so that no report queues behind requests. */
    private static final String CONTROL_STREAM =
            "/" + WorkerControlGrpc.getAttachMethod().getFullMethodName();

    /** It only forwards chunks, which costs less than a change of thread for each. */
    private static final String RELAY_STREAM = "/" + RelayGrpc.getCarryMethod().getFullMethodName();

    private final Server server;
    private final GenerationRunner runner;
    private final PoolMonitor poolMonitor;
    private final InFlightRequests openRequests;
    private final PublicCertificates certificates;
    private final GatewayOptions options;
    private final String scheme;

    private Gateway(
            Server server,
            GenerationRunner runner,
            PoolMonitor poolMonitor,
            InFlightRequests openRequests,
            PublicCertificates certificates,
            GatewayOptions options,
            String scheme) {
        this.server = server;
        this.runner = runner;
        this.poolMonitor = poolMonitor;
        this.openRequests = openRequests;
        this.certificates = certificates;
        this.options = options;
        this.scheme = scheme;
    }

    /**
     * Starts a coordinator's gateway.
     *
     * @throws GatewayException if the address cannot be bound
     */
    public static Gateway start(Coordinator coordinator, GatewayOptions options) {
        return start(coordinator, options, OperatorTools.NONE);
    }

    /**
     * Starts a coordinator's gateway.
     *
     * @param tools the actions that operators can run on the coordinator's machine
     */
    public static Gateway start(
            Coordinator coordinator, GatewayOptions options, OperatorTools tools) {
        Gateway gateway = startServer(coordinator, options, tools);
        coordinator.setLoadGauges(gateway::running, gateway::waiting);
        coordinator.audits().start(gateway.runner::discardCachesOf);
        coordinator.modelFaults().start(new ProbeClient(gateway.runner, new SecureRandom()));
        return gateway;
    }

    /**
     * Starts a gateway for any pool implementation.
     *
     * @throws GatewayException if the address cannot be bound
     */
    public static Gateway start(GatewayPool pool, GatewayOptions options) {
        return startServer(pool, options, OperatorTools.NONE);
    }

    static Gateway startServer(GatewayPool pool, GatewayOptions options, OperatorTools tools) {
        GenerationRunner runner =
                new GenerationRunner(
                        pool,
                        options.timeouts(),
                        new ModelResolver(pool, options.aliases()),
                        options.visitorVisibility());
        GatewayMetrics metrics = new GatewayMetrics(pool, runner);
        WorkerPseudonyms names = runner.pseudonyms();
        PoolMonitor poolMonitor = new PoolMonitor(pool, runner, names);
        VisibilityPolicy visibility = new VisibilityPolicy(options.visitorVisibility(), names);
        InFlightRequests openRequests = new InFlightRequests();
        PublicCertificates certificates = new PublicCertificates(pool, options);
        metrics.register(certificates);
        Server server =
                buildServer(
                        pool,
                        options,
                        tools,
                        runner,
                        metrics,
                        poolMonitor,
                        visibility,
                        openRequests,
                        certificates);
        try {
            server.start().join();
        } catch (CompletionException bindFailure) {
            certificates.close();
            poolMonitor.close();
            runner.close();
            throw new GatewayException(
                    "The gateway cannot listen on %s:%d (%s). Stop what uses the port, or choose another."
                            .formatted(options.host(), options.port(), reason(bindFailure)),
                    bindFailure);
        }
        String scheme = pool.transport().tls().isPresent() ? "https" : "http";
        return new Gateway(
                server, runner, poolMonitor, openRequests, certificates, options, scheme);
    }

    private static String reason(CompletionException bindFailure) {
        Throwable cause = bindFailure.getCause();
        return String.valueOf(cause == null ? bindFailure.getMessage() : cause.getMessage());
    }

    /** Returns the TCP port that the gateway listens on. */
    public int port() {
        // Among several ports, Armeria prefers one at a specific address, such as a bridge's.
        // activeLocalPort() only finds loopback and wildcard addresses.
        return options.port() != 0
                ? options.port()
                : Objects.requireNonNull(server.activePort()).localAddress().getPort();
    }

    /** Returns the gateway's base URL, without a trailing slash. */
    public String url() {
        String host = options.host();
        String name = host.contains(":") ? "[" + host + "]" : host;
        return scheme + "://" + name + ":" + port();
    }

    /** Returns the certificates for browsers, which are idle until they are started. */
    public PublicCertificates certificates() {
        return certificates;
    }

    /** Returns the number of running generations. */
    public int running() {
        return runner.admission().admittedCount();
    }

    /** Returns the number of requests that are queued for capacity. */
    public int waiting() {
        return runner.admission().queuedCount();
    }

    /**
     * Rejects new requests, gives running generations a short grace period, and stops the server.
     */
    @Override
    public void close() {
        certificates.close();
        poolMonitor.close();
        runner.close();
        openRequests.awaitDrained(GatewayLimits.SHUTDOWN_FLUSH_MILLIS);
        try {
            // The port and all connections close immediately; the rest is waiting for threads to
            // stop.
            server.stop().get(GatewayLimits.CLOSE_TIMEOUT_MILLIS, TimeUnit.MILLISECONDS);
        } catch (TimeoutException timeout) {
            LOG.debug("the server's threads are still stopping");
        } catch (ExecutionException failed) {
            LOG.warn("the server did not stop cleanly", failed.getCause());
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        }
    }

    private static Server buildServer(
            GatewayPool pool,
            GatewayOptions options,
            OperatorTools tools,
            GenerationRunner runner,
            GatewayMetrics metrics,
            PoolMonitor poolMonitor,
            VisibilityPolicy visibility,
            InFlightRequests openRequests,
            PublicCertificates certificates) {
        List<InetSocketAddress> addresses = listenAddresses(options);
        NodeTls tls = pool.transport().tls().orElse(null);
        ServerBuilder builder = Server.builder();
        addresses.forEach(tls == null ? builder::http : builder::https);
        if (tls == null) {
            builder.childChannelPipelineCustomizer(
                    pipeline -> pipeline.addFirst(new H2cUpgradeBlocker()));
        } else {
            GatewayTls.configure(
                    builder, tls, certificates, options, metrics::recordRefusedPeer, pool.time());
        }
        // With the global registry, a second gateway in this process would trigger a warning.
        builder.meterRegistry(new SimpleMeterRegistry());
        configureLimits(builder, pool.time());
        RateLimiter rateLimiter = new RateLimiter(pool, runner.concurrency());
        Requesters requesters = new Requesters(pool, options, visibility);
        ChatImages images = new ChatImages(runner);
        CompletionDispatcher dispatcher =
                new CompletionDispatcher(
                        runner, rateLimiter, images, metrics, options.exposeRoutes(), visibility);
        Forwarder forwarder = new Forwarder(pool);
        mountCompletions(builder, dispatcher, forwarder);
        mountApi(builder, pool, dispatcher, metrics, visibility);
        mount(builder, "/health/certificate", (_, _) -> certificates.status().toResponse());
        InternetContact contact = new InternetContact(pool.time(), options.tunnel() != null);
        mount(builder, "/health/reachability", (_, _) -> contact.describe());
        builder.decorator(ForwardedCallers.unlessForwarded(contact::serve));
        mountPool(builder, poolMonitor, visibility);
        mountAdmin(builder, pool, options, tools, visibility, forwarder);
        new ModerationRoutes(pool, dispatcher.responses(), forwarder)
                .services()
                .forEach(builder::service);
        mountGrpc(
                builder,
                pool,
                new GrpcAccessInterceptor(requesters, metrics::recordRefusedPeer),
                Iterables.concat(certificates.services(), runner.services(), forwarder.services()),
                new GenerationService(runner, metrics, rateLimiter, images, dispatcher));
        InstallerRoutes.mount(builder, pool, options, certificates::coversBaseUrl);
        builder.errorHandler(new HttpErrorHandler());
        builder.decorator(new HttpAccessInterceptor(requesters, forwarder));
        builder.decorator(new BaselineFilter(pool));
        ForwardedRequests.configure(builder, options.trustedProxies());
        builder.decorator(ForwardedCallers.unlessForwarded(metrics::serveAndMeasure));
        builder.decorator(RequestIds::new);
        builder.decorator(openRequests::serveAndCount);
        if (!options.corsOrigins().isEmpty()) {
            builder.decorator(cors(options.corsOrigins()));
        }
        Server server = builder.build();
        HttpAccessInterceptor.requireRows(server);
        return server;
    }

    /** Returns the addresses to bind, the primary one first. */
    private static List<InetSocketAddress> listenAddresses(GatewayOptions options) {
        return Stream.concat(
                        listenAddresses(options.host(), options.port()).stream(),
                        options.extraAddresses().stream())
                .toList();
    }

    /**
     * Returns the addresses to bind. Many clients resolve {@code localhost} to ::1 first, so a
     * loopback gateway also binds ::1, unless the port is taken there.
     */
    static List<InetSocketAddress> listenAddresses(String host, int port) {
        InetSocketAddress primary = new InetSocketAddress(host, port);
        if (port == 0 || !List.of("127.0.0.1", "localhost").contains(host)) {
            return List.of(primary);
        }
        InetSocketAddress ipv6Loopback = new InetSocketAddress(InetAddress.ofLiteral("::1"), port);
        try (ServerSocket probe = new ServerSocket()) {
            probe.bind(ipv6Loopback);
            return List.of(primary, ipv6Loopback);
        } catch (IOException taken) {
            LOG.debug("cannot listen on {}", ipv6Loopback, taken);
            return List.of(primary);
        }
    }

    private static void configureLimits(ServerBuilder builder, Time time) {
        builder.maxRequestLength(GatewayLimits.MAX_REQUEST_BYTES)
                .requestTimeoutMillis(time.stretch(GatewayLimits.BODY_TIMEOUT_MILLIS))
                .idleTimeoutMillis(time.stretch(GatewayLimits.IDLE_TIMEOUT_MILLIS))
                // Armeria also uses the interval as the timeout of a ping.
                .pingIntervalMillis(time.stretch(GatewayLimits.HTTP2_PING_MILLIS))
                // Unless this is set, Armeria passes the ping interval in milliseconds to
                // TCP_KEEPIDLE and TCP_KEEPINTVL, which take at most 32,767 seconds on Linux.
                .childChannelOption(ChannelOption.SO_KEEPALIVE, true)
                .maxNumConnections(GatewayLimits.MAX_CONNECTIONS)
                .http1MaxHeaderSize(GatewayLimits.MAX_HEADER_BYTES)
                .http2MaxHeaderListSize(GatewayLimits.MAX_HEADER_BYTES)
                .http2MaxStreamsPerConnection(GatewayLimits.MAX_STREAMS_PER_CONNECTION)
                .gracefulShutdownTimeoutMillis(0, 0)
                .decorator(new RefusedBodies(time)::serve)
                .decorator(new RequestMemory(Runtime.getRuntime().maxMemory())::serve);
    }

    private static void mountApi(
            ServerBuilder builder,
            GatewayPool pool,
            CompletionDispatcher inference,
            GatewayMetrics metrics,
            VisibilityPolicy visibility) {
        PoolPages pages = new PoolPages(pool, inference.runner().models(), visibility);
        TokenizerClient heads = new TokenizerClient(inference.runner());

        mount(
                builder,
                "/v1/embeddings",
                new EmbeddingService(inference, EmbeddingService.Format.OPENAI));
        mount(builder, "/v1/models", (context, _) -> pages.models(context));
        mount(
                builder,
                "/v1/models/{id}",
                (c, _) -> pages.model(c, String.valueOf(c.pathParam("id"))));
        mountLlama(builder, pool, inference, heads);
        PolicyPage policy = new PolicyPage(pool);
        mount(builder, "/v1/policy", (context, _) -> policy.policy(context));
        mount(builder, "/v1/usage", (context, _) -> policy.usage(context));
        mountOllama(builder, pool, inference);
        mount(builder, "/health", (_, _) -> pages.ready());
        mount(builder, "/health/ready", (_, _) -> pages.ready());
        mount(builder, "/health/live", (context, _) -> pages.live(context.query()));
        mount(
                builder,
                "/metrics",
                (_, _) ->
                        HttpResponse.of(
                                MediaType.parse("text/plain; version=0.0.4; charset=utf-8"),
                                metrics.scrape()));

        BrowserPages browser = new BrowserPages();
        Supplier<PoolProfile> profile =
                () -> pool.accessControl().accounts().policy().access().profile();
        mount(
                builder,
                "/",
                (context, _) ->
                        BrowserPages.acceptsHtml(context)
                                ? browser.page(context, profile.get())
                                : pages.welcome());
        for (String path : BrowserPages.PAGE_PATHS) {
            mount(builder, path, (context, _) -> browser.page(context, profile.get()));
        }
        mount(builder, BrowserPages.ASSET_PATH, (context, _) -> browser.file(context));
        builder.serviceUnder("/", (context, _) -> HttpAccessInterceptor.notFound(context));
    }

    /** Mounts the chat and text completion endpoints and their token counting. */
    private static void mountCompletions(
            ServerBuilder builder, CompletionDispatcher inference, Forwarder forwarder) {
        TokenizerClient heads = new TokenizerClient(inference.runner());
        ResumableStreamRegistry resumableStreams =
                new ResumableStreamRegistry(inference.runner().timer(), forwarder.idPrefix());
        CompletionService chats =
                new CompletionService(inference, resumableStreams, forwarder, true);
        mount(builder, "/v1/chat/completions", chats);
        mount(
                builder,
                "/v1/chat/completions/input_tokens",
                new TokenCountService(inference, heads, chats::read, ""));
        mount(
                builder,
                "/v1/completions",
                new CompletionService(inference, resumableStreams, forwarder, false));
        ResponsesService responses = new ResponsesService(inference, forwarder);
        mount(builder, "/v1/responses", responses);
        mount(
                builder,
                "/v1/responses/input_tokens",
                responses.atOwner(
                        new TokenCountService(
                                inference, heads, responses::read, "response.input_tokens")));
        mount(builder, "/v1/responses/{id}", responses::serveStored);
        AnthropicService messages = new AnthropicService(inference);
        mount(builder, "/v1/messages", messages);
        mount(
                builder,
                "/v1/messages/count_tokens",
                new TokenCountService(inference, heads, messages::read, ""));
    }

    /** Mounts the routes for accounts, governance and operators. */
    private static void mountAdmin(
            ServerBuilder builder,
            GatewayPool pool,
            GatewayOptions options,
            OperatorTools tools,
            VisibilityPolicy visibility,
            Forwarder forwarder) {
        AccountService accounts = pool.accessControl().accounts();
        new AssemblyRoutes(
                        accounts,
                        visibility.names(),
                        (caller, minutes) ->
                                pool.createJoinToken(
                                        caller.actor(pool.time().unixMillis()), minutes))
                .services()
                .forEach(builder::service);
        new MemberRoutes(accounts).services().forEach(builder::service);
        new OperatorRoutes(accounts, pool::status).services().forEach(builder::service);
        new InvitationRoutes(pool, options).services().forEach(builder::service);
        new AccountRoutes(pool).services().forEach(builder::service);
        new ProfileRoutes(pool).services().forEach(builder::service);
        new PeopleRoutes(pool.accessControl()).services().forEach(builder::service);

        MachineRoutes machine = new MachineRoutes(pool, tools, forwarder);
        machine.services().forEach(builder::service);
        builder.serverListener(
                ServerListener.builder()
                        .whenStarted(_ -> machine.start())
                        .whenStopping(_ -> machine.close())
                        .whenStopped(_ -> forwarder.close())
                        .build());
        builder.service(RecordRoute.PATH, new RecordRoute(pool).service());
        builder.service(
                LedgerRoute.PATH, new LedgerRoute(accounts, visibility, pool.time()).service());
    }

    private static void mountPool(
            ServerBuilder builder, PoolMonitor monitor, VisibilityPolicy visibility) {
        PoolRoutes routes = new PoolRoutes(monitor);
        mount(
                builder,
                "/status",
                (context, _) ->
                        monitor.status(
                                visibility.visibility(context),
                                Callers.guestWorkers(context),
                                Viewers.of(context)));
        mount(builder, ApiPaths.POOL, (context, _) -> routes.pool(context));
        mount(builder, ApiPaths.MACHINES, (context, _) -> routes.machines(context));
        mount(builder, ApiPaths.CAPACITY, (context, _) -> routes.capacity(context));
        mount(builder, ApiPaths.EVENTS, (context, _) -> routes.events(context));
    }

    /** Mounts llama-server's endpoints beyond the OpenAI API. */
    private static void mountLlama(
            ServerBuilder builder,
            GatewayPool pool,
            CompletionDispatcher inference,
            TokenizerClient heads) {
        mount(
                builder,
                "/tokenize",
                new TokenizerService(pool, inference, heads, TokenizerService.Operation.TOKENIZE));
        mount(
                builder,
                "/detokenize",
                new TokenizerService(
                        pool, inference, heads, TokenizerService.Operation.DETOKENIZE));
        mount(
                builder,
                "/apply-template",
                new TokenizerService(
                        pool, inference, heads, TokenizerService.Operation.APPLY_TEMPLATE));
        mount(
                builder,
                "/embedding",
                new EmbeddingService(inference, EmbeddingService.Format.LLAMA));
        LlamaServerService llama = new LlamaServerService(pool, inference);
        mount(builder, "/completion", llama);
        mount(builder, ApiPaths.INFILL, llama);
        ApiPaths.RERANK.forEach(path -> mount(builder, path, new RerankService(inference)));
        // lm-evaluation-harness checks for this before it tokenizes
        mount(builder, "/tokenizer_info", (_, _) -> Json.response(200, Json.object()));
        mount(builder, "/props", (context, _) -> llama.properties(context));
    }

    private static void mountOllama(
            ServerBuilder builder, GatewayPool pool, CompletionDispatcher inference) {
        mount(builder, "/api/chat", new OllamaService(inference, OllamaService.Operation.CHAT));
        mount(
                builder,
                "/api/generate",
                new OllamaService(inference, OllamaService.Operation.GENERATE));
        mount(
                builder,
                "/api/embed",
                new EmbeddingService(inference, EmbeddingService.Format.OLLAMA));
        mount(
                builder,
                "/api/embeddings",
                new EmbeddingService(inference, EmbeddingService.Format.OLLAMA_LEGACY));
        mount(builder, "/api/show", new OllamaService(inference, OllamaService.Operation.SHOW));
        mount(builder, "/api/pull", new OllamaService(inference, OllamaService.Operation.PULL));
        mount(builder, "/api/tags", (_, _) -> OllamaModels.tags(pool));
        mount(builder, "/api/ps", (_, _) -> OllamaModels.running(pool));
        mount(builder, "/api/version", (_, _) -> OllamaModels.version());
    }

    /**
     * Mounts a path and its aliases. Its HTTP methods are those of its rows in the access table.
     */
    private static void mount(ServerBuilder builder, String path, HttpService service) {
        ApiPaths.aliases(path).forEach(alias -> builder.service(alias, service));
    }

    private static void mountGrpc(
            ServerBuilder builder,
            GatewayPool pool,
            GrpcAccessInterceptor access,
            Iterable<BindableService> forPeers,
            GenerationService generation) {
        List<BindableService> own =
                List.of(
                        generation,
                        generation.restricted(),
                        new AccountsGrpcService(pool.accessControl(), pool::status));
        GrpcService onEventLoop = grpc(pool.services(), access).build();
        GrpcService blocking =
                grpc(Iterables.concat(pool.services(), forPeers, own), access)
                        .useBlockingTaskExecutor(true)
                        .build();
        BlockingTaskExecutor streams =
                BlockingTaskExecutor.builder()
                        .threadNamePrefix("sahkar-worker-streams")
                        .numThreads(Math.ceilDiv(Runtime.getRuntime().availableProcessors(), 2))
                        .build();
        for (Route route : blocking.routes()) {
            ServiceBindingBuilder binding = builder.route().addRoute(route);
            if (route.patternString().equals(CONTROL_STREAM)) {
                binding.blockingTaskExecutor(streams, true);
            }
            binding.build(
                    new GrpcRequestLimits(
                            route.patternString().equals(RELAY_STREAM) ? onEventLoop : blocking));
        }
    }

    private static GrpcServiceBuilder grpc(
            Iterable<BindableService> services, GrpcAccessInterceptor access) {
        return GrpcService.builder()
                .intercept(access)
                .addServiceDefinitions(Iterables.transform(services, GrpcRequestLimits::checked))
                .supportedSerializationFormats(GrpcSerializationFormats.PROTO)
                .maxRequestMessageLength(GatewayLimits.MAX_GRPC_MESSAGE_BYTES)
                .maxResponseMessageLength(GatewayLimits.MAX_GRPC_MESSAGE_BYTES);
    }

    private static Function<? super HttpService, CorsService> cors(List<String> origins) {
        CorsServiceBuilder cors =
                origins.contains(GatewayOptions.ANY_ORIGIN)
                        ? CorsService.builderForAnyOrigin()
                        : CorsService.builder(origins);
        return cors.allowRequestMethods(HttpMethod.GET, HttpMethod.POST, HttpMethod.DELETE)
                .allowAllRequestHeaders(true)
                .exposeHeaders(RateLimitHeaders.NAMES)
                .exposeHeaders(
                        RequestIds.HEADER,
                        "retry-after",
                        RateLimitHeaders.SHOULD_RETRY,
                        Sunset.HEADER,
                        CompletionHeaders.ROUTE,
                        CompletionHeaders.FIRST_TOKEN,
                        CompletionHeaders.DECODE,
                        CompletionHeaders.ADJUSTED,
                        CompletionHeaders.MODEL,
                        CompletionHeaders.ENGINE,
                        CompletionHeaders.WEIGHTS,
                        ServedByReader.HEADER)
                .maxAge(TimeUnit.HOURS.toSeconds(1))
                .newDecorator();
    }
}
