package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.MediaType;
import com.linecorp.armeria.common.grpc.GrpcSerializationFormats;
import com.linecorp.armeria.server.HttpService;
import com.linecorp.armeria.server.Server;
import com.linecorp.armeria.server.ServerBuilder;
import com.linecorp.armeria.server.ServerListener;
import com.linecorp.armeria.server.cors.CorsService;
import com.linecorp.armeria.server.cors.CorsServiceBuilder;
import com.linecorp.armeria.server.grpc.GrpcService;
import com.linecorp.armeria.server.grpc.GrpcServiceBuilder;
import coop.sahkar.coordinator.Coordinator;
import coop.sahkar.coordinator.HmacSecret;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.accounts.ApiKeyAuthenticator;
import coop.sahkar.coordinator.operator.OperatorTools;
import coop.sahkar.coordinator.page.WorkerPseudonyms;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.tls.NodeTls;
import io.micrometer.core.instrument.simple.SimpleMeterRegistry;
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
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/** The pool's front door: HTTP/1.1, HTTP/2, server-sent events and gRPC on one port. */
public final class Gateway implements AutoCloseable {
    private static final Logger LOG = LoggerFactory.getLogger(Gateway.class);

    private final Server server;
    private final GenerationRunner runner;
    private final PoolMonitor watch;
    private final InFlightRequests open;
    private final String host;
    private final String scheme;

    private Gateway(
            Server server,
            GenerationRunner runner,
            PoolMonitor watch,
            InFlightRequests open,
            String host,
            String scheme) {
        this.server = server;
        this.runner = runner;
        this.watch = watch;
        this.open = open;
        this.host = host;
        this.scheme = scheme;
    }

    /**
     * Opens a coordinator's gateway.
     *
     * @throws GatewayException in a sentence, when the address cannot be listened on
     */
    public static Gateway start(Coordinator coordinator, GatewayOptions options) {
        return start(coordinator, options, OperatorTools.NONE);
    }

    /**
     * The same.
     *
     * @param tools what operators have the coordinator's machine do
     */
    public static Gateway start(
            Coordinator coordinator, GatewayOptions options, OperatorTools tools) {
        Gateway gateway = start(new CoordinatorPool(coordinator, tools), options);
        coordinator.count(gateway::running, gateway::waiting);
        AuditClient asker = new AuditClient(gateway.runner, new SecureRandom());
        coordinator.audits().start(asker);
        coordinator.modelFaults().start(asker);
        return gateway;
    }

    /**
     * Opens a gateway to whatever serves as a pool.
     *
     * @throws GatewayException in a sentence, when the address cannot be listened on
     */
    public static Gateway start(GatewayPool pool, GatewayOptions options) {
        GenerationRunner runner =
                new GenerationRunner(
                        pool, options.patience(), new ModelResolver(pool, options.aliases()));
        GatewayMetrics metrics = new GatewayMetrics(pool, runner);
        WorkerPseudonyms names = new WorkerPseudonyms(HmacSecret.draw(new SecureRandom()));
        PoolMonitor watch = new PoolMonitor(pool, runner, metrics, names);
        VisibilityPolicy onlookers =
                new VisibilityPolicy(pool.gate().doorkeeper(), options.visitors(), names);
        InFlightRequests open = new InFlightRequests();
        Server server = build(pool, options, runner, metrics, watch, onlookers, open);
        try {
            server.start().join();
        } catch (CompletionException refused) {
            watch.close();
            runner.close();
            throw new GatewayException(
                    "The gateway cannot listen on %s:%d (%s). Stop what uses the port, or choose another."
                            .formatted(options.host(), options.port(), reason(refused)),
                    refused);
        }
        String scheme = pool.transport().tls().isPresent() ? "https" : "http";
        return new Gateway(server, runner, watch, open, options.host(), scheme);
    }

    private static String reason(CompletionException refused) {
        Throwable cause = refused.getCause();
        return String.valueOf(cause == null ? refused.getMessage() : cause.getMessage());
    }

    /** The TCP port it listens on. */
    public int port() {
        // Not activeLocalPort(): that knows loopback and wildcard addresses only.
        return Objects.requireNonNull(server.activePort()).localAddress().getPort();
    }

    /** Its address for people and clients, without a slash at the end. */
    public String url() {
        String name = host.contains(":") ? "[" + host + "]" : host;
        return scheme + "://" + name + ":" + port();
    }

    /** Generations running through it. */
    public int running() {
        return runner.running();
    }

    /** Requests that wait for room. */
    public int waiting() {
        return runner.waiting();
    }

    /** Takes no new requests, lets running generations end for a short while, and closes. */
    @Override
    public void close() {
        watch.close();
        runner.close();
        open.awaitAnswered(GatewayLimits.LAST_WORDS_MILLIS);
        try {
            // The port and all connections are closed at once; the rest is threads going idle.
            server.stop().get(GatewayLimits.CLOSE_MILLIS, TimeUnit.MILLISECONDS);
        } catch (TimeoutException idle) {
            LOG.debug("the server's threads are still stopping");
        } catch (ExecutionException failed) {
            LOG.warn("the server did not stop cleanly", failed.getCause());
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        }
    }

    private static Server build(
            GatewayPool pool,
            GatewayOptions options,
            GenerationRunner runner,
            GatewayMetrics metrics,
            PoolMonitor watch,
            VisibilityPolicy onlookers,
            InFlightRequests open) {
        List<InetSocketAddress> addresses = addresses(options.host(), options.port());
        NodeTls tls = pool.transport().tls().orElse(null);
        ServerBuilder builder = Server.builder();
        addresses.forEach(tls == null ? builder::http : builder::https);
        if (tls == null) {
            builder.childChannelPipelineCustomizer(
                    pipeline -> pipeline.addFirst(new H2cUpgradeBlocker()));
        } else {
            GatewayTls.encrypt(builder, tls, metrics::refusedPeer, pool.time());
        }
        // In the global registry a second gateway of this process would be warned of.
        builder.meterRegistry(new SimpleMeterRegistry());
        limit(builder, pool.time());
        RateLimiter turnstile = new RateLimiter(pool);
        ApiKeyAuthenticator doorkeeper = pool.gate().doorkeeper();
        mountApi(
                builder,
                pool,
                new CompletionDispatcher(
                        runner, turnstile, metrics, options.tellRoutes(), onlookers),
                metrics,
                onlookers);
        mountPool(builder, new PoolRoutes(watch, onlookers));
        AccountService desk = pool.gate().desk();
        new AssemblyRoutes(desk, pool::invitation).services().forEach(builder::service);
        new OperatorRoutes(desk, pool::status).services().forEach(builder::service);
        MachineRoutes machine = new MachineRoutes(pool);
        machine.services().forEach(builder::service);
        builder.serverListener(ServerListener.builder().whenStopping(_ -> machine.close()).build());
        builder.service(LedgerRoute.PATH, new LedgerRoute(desk, onlookers).service());
        mountGrpc(
                builder,
                pool,
                metrics,
                new GenerationService(runner, metrics, doorkeeper, turnstile));
        builder.errorHandler(new HttpErrorHandler());
        builder.decorator(inner -> new AuthFilter(doorkeeper, inner));
        builder.decorator(metrics::measuredRequest);
        builder.decorator(RequestIds::new);
        builder.decorator(open::counted);
        if (!options.corsOrigins().isEmpty()) {
            builder.decorator(cors(options.corsOrigins()));
        }
        return builder.build();
    }

    /**
     * Where it listens. Many programs look for {@code localhost} at ::1 first, so whoever serves
     * this machine serves there, too, unless the port is taken.
     */
    private static List<InetSocketAddress> addresses(String host, int port) {
        InetSocketAddress at = new InetSocketAddress(host, port);
        if (port == 0 || !List.of("127.0.0.1", "localhost").contains(host)) {
            return List.of(at);
        }
        InetSocketAddress other = new InetSocketAddress(InetAddress.ofLiteral("::1"), port);
        try (ServerSocket free = new ServerSocket()) {
            free.bind(other);
            return List.of(at, other);
        } catch (IOException taken) {
            LOG.debug("nothing can listen on {}", other, taken);
            return List.of(at);
        }
    }

    private static void limit(ServerBuilder builder, Time time) {
        builder.maxRequestLength(GatewayLimits.MAX_REQUEST_BYTES)
                .requestTimeoutMillis(time.stretch(GatewayLimits.BODY_MILLIS))
                .idleTimeoutMillis(time.stretch(GatewayLimits.IDLE_MILLIS))
                // Armeria also uses the interval as the timeout of a ping.
                .pingIntervalMillis(time.stretch(GatewayLimits.HTTP2_PING_MILLIS))
                .maxNumConnections(GatewayLimits.MAX_CONNECTIONS)
                .http1MaxHeaderSize(GatewayLimits.MAX_HEADER_BYTES)
                .http2MaxHeaderListSize(GatewayLimits.MAX_HEADER_BYTES)
                .http2MaxStreamsPerConnection(GatewayLimits.MAX_STREAMS_PER_CONNECTION)
                .gracefulShutdownTimeoutMillis(0, 0);
    }

    private static void mountApi(
            ServerBuilder builder,
            GatewayPool pool,
            CompletionDispatcher answering,
            GatewayMetrics metrics,
            VisibilityPolicy onlookers) {
        PoolPages pages = new PoolPages(pool, answering.runner().models(), onlookers);
        TokenizerClient heads = new TokenizerClient(answering.runner());
        mountChats(builder, answering, heads);
        post(
                builder,
                "/v1/embeddings",
                new EmbeddingService(answering, EmbeddingService.Format.OPENAI));
        get(builder, "/v1/models", (_, _) -> pages.models());
        get(builder, "/v1/models/{id}", (c, _) -> pages.model(String.valueOf(c.pathParam("id"))));
        mountLlama(builder, pool, answering, heads);
        PolicyPage policy = new PolicyPage(pool);
        get(builder, "/v1/policy", (_, _) -> policy.policy());
        get(builder, "/v1/usage", (context, _) -> policy.usage(context));
        mountOllama(builder, pool, answering);
        get(builder, "/health", (_, _) -> pages.ready());
        get(builder, "/health/ready", (_, _) -> pages.ready());
        get(builder, "/health/live", (_, _) -> pages.live());
        get(
                builder,
                "/metrics",
                (_, _) ->
                        HttpResponse.of(
                                MediaType.parse("text/plain; version=0.0.4; charset=utf-8"),
                                metrics.page()));
        get(builder, "/status", (context, _) -> pages.status(context));
        BrowserPages browser = new BrowserPages();
        get(
                builder,
                "/",
                (context, _) ->
                        BrowserPages.wanted(context) ? browser.page(context) : pages.welcome());
        get(builder, "/pool", (context, _) -> browser.page(context));
        get(builder, "/join", (context, _) -> browser.page(context));
        get(builder, "/together", (context, _) -> browser.page(context));
        get(builder, "/operate", (context, _) -> browser.page(context));
        get(builder, BrowserPages.FILES, (context, _) -> browser.file(context));
        builder.serviceUnder(
                "/",
                (context, _) ->
                        ApiDialect.of(context.path())
                                .plain(404, HttpErrorHandler.NOTHING_HERE, "unknown_path"));
    }

    /** Whatever goes on from messages or a text, and counts their tokens. */
    private static void mountChats(
            ServerBuilder builder, CompletionDispatcher answering, TokenizerClient heads) {
        ResumableStreamRegistry shelf = new ResumableStreamRegistry(answering.runner().timer());
        CompletionService chats = new CompletionService(answering, shelf, true);
        post(builder, "/v1/chat/completions", chats);
        post(
                builder,
                "/v1/chat/completions/input_tokens",
                new TokenCountService(answering, heads, chats::counted, ""));
        post(builder, "/v1/completions", new CompletionService(answering, shelf, false));
        ResponsesService responses = new ResponsesService(answering);
        post(builder, "/v1/responses", responses);
        post(
                builder,
                "/v1/responses/input_tokens",
                new TokenCountService(
                        answering, heads, responses::counted, "response.input_tokens"));
        add(builder, "/v1/responses/{id}", responses::kept);
        AnthropicService messages = new AnthropicService(answering);
        post(builder, "/v1/messages", messages);
        post(
                builder,
                "/v1/messages/count_tokens",
                new TokenCountService(answering, heads, messages::counted, ""));
    }

    private static void mountPool(ServerBuilder builder, PoolRoutes routes) {
        get(builder, PoolRoutes.POOL, (context, _) -> routes.pool(context));
        get(builder, PoolRoutes.MACHINES, (context, _) -> routes.machines(context));
        get(builder, PoolRoutes.EVENTS, (context, _) -> routes.events(context));
    }

    /** What llama-server has beside OpenAI's API. */
    private static void mountLlama(
            ServerBuilder builder,
            GatewayPool pool,
            CompletionDispatcher answering,
            TokenizerClient heads) {
        post(
                builder,
                "/tokenize",
                new TokenizerService(pool, answering, heads, TokenizerService.Operation.CUT));
        post(
                builder,
                "/detokenize",
                new TokenizerService(pool, answering, heads, TokenizerService.Operation.JOIN));
        post(
                builder,
                "/apply-template",
                new TokenizerService(pool, answering, heads, TokenizerService.Operation.TEMPLATE));
        post(builder, "/embedding", new EmbeddingService(answering, EmbeddingService.Format.LLAMA));
        LlamaServerService llama = new LlamaServerService(pool, answering);
        post(builder, "/completion", llama);
        post(builder, LlamaServerService.INFILL, llama);
        RerankService.PATHS.forEach(path -> post(builder, path, new RerankService(answering)));
        // lm-evaluation-harness looks for this before it asks for tokens
        get(builder, "/tokenizer_info", (_, _) -> Json.response(200, Json.object()));
        get(builder, "/props", (context, _) -> llama.properties(context));
    }

    private static void mountOllama(
            ServerBuilder builder, GatewayPool pool, CompletionDispatcher answering) {
        post(builder, "/api/chat", new OllamaService(answering, OllamaService.Operation.CHAT));
        post(
                builder,
                "/api/generate",
                new OllamaService(answering, OllamaService.Operation.GENERATE));
        post(
                builder,
                "/api/embed",
                new EmbeddingService(answering, EmbeddingService.Format.OLLAMA));
        post(
                builder,
                "/api/embeddings",
                new EmbeddingService(answering, EmbeddingService.Format.OLLAMA_ONE));
        post(builder, "/api/show", new OllamaService(answering, OllamaService.Operation.SHOW));
        post(builder, "/api/pull", new OllamaService(answering, OllamaService.Operation.PULL));
        get(builder, "/api/tags", (_, _) -> OllamaModels.tags(pool));
        get(builder, "/api/ps", (_, _) -> OllamaModels.loaded(pool));
        get(builder, "/api/version", (_, _) -> OllamaModels.version());
        builder.serviceUnder("/api", (_, _) -> OllamaModels.nothingHere());
    }

    private static void get(ServerBuilder builder, String path, HttpService service) {
        add(builder, path, new MethodFilter(HttpMethod.GET, service));
    }

    private static void post(ServerBuilder builder, String path, HttpService service) {
        add(builder, path, new MethodFilter(HttpMethod.POST, service));
    }

    private static void add(ServerBuilder builder, String path, HttpService service) {
        ApiPaths.all(path).forEach(one -> builder.service(one, service));
    }

    /**
     * Streams of workers live as long as the workers: no time limit, no limit on a whole stream.
     */
    private static void mountGrpc(
            ServerBuilder builder,
            GatewayPool pool,
            GatewayMetrics metrics,
            GenerationService generation) {
        GrpcServiceBuilder services = GrpcService.builder();
        pool.transport()
                .tls()
                .ifPresent(tls -> services.intercept(GatewayTls.gate(tls, metrics::refusedPeer)));
        GrpcService grpc =
                services.addServices(pool.services())
                        .addService(generation)
                        .addService(new AccountsGrpcService(pool.gate(), pool::status))
                        .supportedSerializationFormats(GrpcSerializationFormats.PROTO)
                        .maxRequestMessageLength(GatewayLimits.MAX_GRPC_MESSAGE_BYTES)
                        .maxResponseMessageLength(GatewayLimits.MAX_GRPC_MESSAGE_BYTES)
                        .useBlockingTaskExecutor(true)
                        .build();
        builder.service(
                grpc,
                delegate ->
                        delegate.decorate((inner, context, request) -> {
                            context.clearRequestTimeout();
                            context.setMaxRequestLength(
                                    GatewayTls.maxRequestLength(request.path()));
                            return inner.serve(context, request);
                        }));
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
                        CompletionHeaders.MODEL)
                .maxAge(TimeUnit.HOURS.toSeconds(1))
                .newDecorator();
    }
}
