package coop.sahkar.worker.external.api;

import static java.nio.charset.StandardCharsets.UTF_8;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import java.io.IOException;
import java.io.OutputStream;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Semaphore;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.function.Function;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * An engine on a loopback port that streams scripted pieces in a product's format. The formats of
 * llama-server and Ollama are as recorded, and vLLM's follows its source.
 */
public final class MockEngine implements AutoCloseable {
    public enum Product {
        LLAMA_SERVER,
        OLLAMA,
        VLLM,
        OPENAI
    }

    /** What happens instead of the rest of a response. */
    public enum Fault {
        NONE,
        /** Sends no further token, until the client disconnects. */
        HANG,
        /** Sends HTML. */
        GARBAGE,
        /** Ends the body without the final event. */
        CUT_OFF,
        /** Sends an error event that quotes the request. */
        ERROR
    }

    /** A piece of output, of one or more tokens. */
    public record Piece(String text, List<Integer> ids) {
        public static Piece of(String text, Integer... ids) {
            return new Piece(text, List.of(ids));
        }
    }

    public static final float LOGPROB = -0.5f;

    private static final JsonMapper JSON = JsonMapper.shared();
    private static final Duration HANG_POLL_INTERVAL = Duration.ofMillis(10);

    private final Product product;
    private final HttpServer server;
    private final ExecutorService threads = Executors.newVirtualThreadPerTaskExecutor();
    private final List<JsonNode> requests = new CopyOnWriteArrayList<>();
    private final Map<String, String> overrides = new ConcurrentHashMap<>();
    private final AtomicInteger queries = new AtomicInteger();
    private final Semaphore disconnects = new Semaphore(0);
    private volatile Function<JsonNode, List<Piece>> script =
            _ -> List.of(Piece.of("Hello", 10), Piece.of(" world", 11));
    private volatile Function<String, Integer> tokenCounter = text -> text.split(" ", -1).length;
    private volatile String name = "mock";
    private volatile String file = "/models/mock.gguf";
    private volatile String key = "";
    private volatile int contextLength = 4096;
    private volatile Fault fault = Fault.NONE;
    private volatile int piecesBeforeFault;

    public MockEngine(Product product) throws IOException {
        this(product, 0);
    }

    /** Listens on the given port, as an engine does after a restart. */
    public MockEngine(Product product, int port) throws IOException {
        this.product = product;
        server =
                HttpServer.create(
                        new InetSocketAddress(InetAddress.ofLiteral("127.0.0.1"), port), 0);
        server.setExecutor(threads);
        server.createContext("/", this::handle);
        server.start();
    }

    public EngineAddress address() {
        return EngineAddress.parse("127.0.0.1:" + server.getAddress().getPort(), key);
    }

    public void setPieces(Piece... pieces) {
        script = _ -> List.of(pieces);
    }

    /** Computes each response from the body of its request. */
    public void setScript(Function<JsonNode, List<Piece>> value) {
        script = value;
    }

    /** Counts the tokens of a text prompt; by default its words. */
    public void setTokenCounter(Function<String, Integer> value) {
        tokenCounter = value;
    }

    public void setModel(String modelName, String path) {
        name = modelName;
        file = path;
    }

    public void setKey(String value) {
        key = value;
    }

    /** A longer prompt is rejected with the product's error. */
    public void setContextLength(int value) {
        contextLength = value;
    }

    public void setFault(Fault value, int afterPieces) {
        piecesBeforeFault = afterPieces;
        fault = value;
    }

    /** Replaces the response of a path. */
    public void setResponse(String path, String body) {
        overrides.put(path, body);
    }

    /** The bodies of the streamed completion requests so far. */
    public List<JsonNode> requests() {
        return List.copyOf(requests);
    }

    /** The number of other requests so far. */
    public int queries() {
        return queries.get();
    }

    /** Waits until a client has disconnected from an unfinished response. */
    public void awaitDisconnect() throws InterruptedException {
        disconnects.acquire();
    }

    private void handle(HttpExchange exchange) throws IOException {
        try (exchange) {
            String path = exchange.getRequestURI().getPath();
            JsonNode body = JSON.readTree(exchange.getRequestBody().readAllBytes());
            String authorization = exchange.getRequestHeaders().getFirst("Authorization");
            String response = overrides.getOrDefault(path, describe(path));
            if (!key.isEmpty() && !("Bearer " + key).equals(authorization)) {
                send(exchange, 401, "{\"error\":\"Invalid API key: " + authorization + "\"}");
            } else if (body.path("stream").asBoolean(false) && !overrides.containsKey(path)) {
                requests.add(body);
                complete(exchange, body);
            } else if (response.isEmpty()) {
                send(exchange, 404, "404 page not found");
            } else {
                send(exchange, 200, response);
                queries.incrementAndGet();
            }
        } catch (IOException _) {
            disconnects.release();
        } catch (InterruptedException _) {
            Thread.currentThread().interrupt();
        }
    }

    private String describe(String path) {
        String template =
                switch (product + " " + path) {
                    case "LLAMA_SERVER /v1/models" ->
                            "{'data':[{'id':NAME,'owned_by':'llamacpp'}]}";
                    case "LLAMA_SERVER /props" ->
                            "{'default_generation_settings':{'n_ctx':CONTEXT},'total_slots':2,"
                                    + "'model_path':FILE}";
                    case "OLLAMA /v1/models" -> "{'data':[{'id':NAME,'owned_by':'library'}]}";
                    case "OLLAMA /api/version" -> "{'version':'0.24.0'}";
                    case "OLLAMA /api/tags" -> "{'models':[{'name':NAME,'digest':FILE}]}";
                    case "OLLAMA /api/ps" ->
                            "{'models':[{'name':NAME,'digest':FILE,'context_length':CONTEXT}]}";
                    case "OLLAMA /api/show" ->
                            "{'modelfile':FROM,'capabilities':['completion'],'model_info':"
                                    + "{'general.architecture':'llama','tokenizer.ggml.tokens':null}}";
                    case "OLLAMA /api/generate" -> "{'response':' f','done':true,'logprobs':[]}";
                    case "VLLM /version" -> "{'version':'0.33.0'}";
                    case "VLLM /v1/models" ->
                            "{'data':[{'id':NAME,'owned_by':'vllm','root':FILE,"
                                    + "'max_model_len':CONTEXT}]}";
                    case "OPENAI /v1/models" -> "{'data':[{'id':NAME,'context_length':CONTEXT}]}";
                    default -> "";
                };
        return json(template)
                .replace("CONTEXT", String.valueOf(contextLength))
                .replace("FROM", quote("# FROM mock\nFROM " + file + "\n"))
                .replace("NAME", quote(name))
                .replace("FILE", quote(file));
    }

    private void complete(HttpExchange exchange, JsonNode request)
            throws IOException, InterruptedException {
        JsonNode prompt = request.path("prompt");
        int promptTokens = prompt.isArray() ? prompt.size() : tokenCounter.apply(prompt.asString());
        if (promptTokens >= contextLength) {
            send(exchange, 400, json(contextError()));
            return;
        }
        int maxTokens =
                Math.min(
                        contextLength - promptTokens,
                        request.at(
                                        switch (product) {
                                            case LLAMA_SERVER -> "/n_predict";
                                            case OLLAMA -> "/options/num_predict";
                                            case VLLM, OPENAI -> "/max_tokens";
                                        })
                                .asInt());
        exchange.sendResponseHeaders(200, 0);
        OutputStream out = exchange.getResponseBody();
        List<Piece> pieces = script.apply(request);
        int generated = 0;
        for (int i = 0; ; i++) {
            if (fault != Fault.NONE && i == piecesBeforeFault) {
                injectFault(out, request);
                return;
            }
            if (i == pieces.size() || generated >= maxTokens) {
                break;
            }
            generated += pieces.get(i).ids().size();
            emit(out, event(pieces.get(i), generated));
        }
        finish(out, generated >= maxTokens, promptTokens, generated);
    }

    private String contextError() {
        return switch (product) {
            case LLAMA_SERVER ->
                    "{'error':{'code':400,'message':'request exceeds the available context size',"
                            + "'type':'exceed_context_size_error'}}";
            case OLLAMA -> "{'error':'the input length exceeds the context length'}";
            case VLLM, OPENAI -> "{'error':{'message':'The maximum context length is exceeded'}}";
        };
    }

    private void injectFault(OutputStream out, JsonNode request)
            throws IOException, InterruptedException {
        switch (fault) {
            case GARBAGE -> write(out, "<html>Bad gateway</html>\n");
            case ERROR -> emit(out, "{\"error\":" + quote(request.toString()) + "}");
            case HANG -> {
                while (true) {
                    write(out, "\n"); // only a write detects a closed connection
                    Thread.sleep(HANG_POLL_INTERVAL);
                }
            }
            case NONE, CUT_OFF -> {}
        }
    }

    private String event(Piece piece, int generated) {
        int last = piece.ids().getLast();
        List<Integer> bytes = new ArrayList<>();
        for (byte value : piece.text().getBytes(UTF_8)) {
            bytes.add(value & 0xff);
        }
        String candidate = "'bytes':" + bytes + ",'logprob':" + LOGPROB;
        String template =
                switch (product) {
                    case LLAMA_SERVER ->
                            ("{'content':TEXT,'tokens':[%1$s],'stop':false,'tokens_predicted':%2$s,"
                                            + "'completion_probabilities':[{'id':%1$s,%3$s,"
                                            + "'top_logprobs':[{'id':%1$s,%3$s}]}]}")
                                    .formatted(last, generated, candidate);
                    case OLLAMA ->
                            "{'response':TEXT,'done':false,'logprobs':%s}"
                                    .formatted(
                                            each(
                                                    piece,
                                                    "{%1$s,'top_logprobs':[{%1$s}]}"
                                                            .formatted(candidate)));
                    case VLLM ->
                            ("{'choices':[{'text':TEXT,'finish_reason':null,'token_ids':%s,'logprobs':"
                                            + "{'tokens':%s,'token_logprobs':%s,'top_logprobs':%s}}]}")
                                    .formatted(
                                            piece.ids(),
                                            each(piece, "'token_id:ID'"),
                                            each(piece, String.valueOf(LOGPROB)),
                                            each(piece, "{'token_id:ID':" + LOGPROB + "}"));
                    case OPENAI -> "{'choices':[{'text':TEXT,'finish_reason':null}]}";
                };
        return json(template).replace("TEXT", quote(piece.text()));
    }

    private static List<String> each(Piece piece, String template) {
        return piece.ids().stream().map(id -> template.replace("ID", id.toString())).toList();
    }

    private void finish(OutputStream out, boolean limited, int prompt, int generated)
            throws IOException {
        String reason = limited ? "length" : "stop";
        List<String> events =
                switch (product) {
                    case LLAMA_SERVER ->
                            List.of(
                                    ("{'content':'','tokens':[],'stop':true,'stop_type':'%s',"
                                                    + "'tokens_evaluated':%s,'tokens_predicted':%s,"
                                                    + "'truncated':false,'timings':{'cache_n':0}}")
                                            .formatted(
                                                    limited ? "limit" : "eos", prompt, generated));
                    case OLLAMA ->
                            List.of(
                                    ("{'response':'','done':true,'done_reason':'%s',"
                                                    + "'prompt_eval_count':%s,'eval_count':%s}")
                                            .formatted(reason, prompt, generated));
                    case VLLM, OPENAI ->
                            List.of(
                                    "{'choices':[{'text':'','finish_reason':'" + reason + "'}]}",
                                    "{'choices':[],'usage':{'prompt_tokens':%s,'completion_tokens':%s}}"
                                            .formatted(prompt, generated),
                                    "[DONE]");
                };
        for (String event : events) {
            emit(out, json(event));
        }
    }

    private void emit(OutputStream out, String event) throws IOException {
        write(out, product == Product.OLLAMA ? event + "\n" : "data: " + event + "\n\n");
    }

    private static void send(HttpExchange exchange, int status, String body) throws IOException {
        exchange.sendResponseHeaders(status, body.getBytes(UTF_8).length);
        write(exchange.getResponseBody(), body);
    }

    private static void write(OutputStream out, String text) throws IOException {
        out.write(text.getBytes(UTF_8));
        out.flush();
    }

    /** Turns single quotes, which need no escaping in Java, into double quotes. */
    static String json(String template) {
        return template.replace("'", "\"");
    }

    private static String quote(String text) {
        return JSON.writeValueAsString(text);
    }

    /** Breaks every connection, as a killed engine does. */
    @Override
    public void close() {
        server.stop(0);
        threads.shutdownNow();
    }
}
