package coop.sahkar.coordinator.gateway.llamaserver;

import com.google.protobuf.ByteString;
import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.completion.CompletionDispatcher;
import coop.sahkar.coordinator.gateway.completion.CompletionHeaders;
import coop.sahkar.coordinator.gateway.completion.Permit;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.coordinator.gateway.generation.TokenizerClient;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.http.JsonService;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.coordinator.gateway.request.AssistantPrefill;
import coop.sahkar.coordinator.gateway.request.ChatReader;
import coop.sahkar.coordinator.gateway.request.HistoryRepairs;
import coop.sahkar.coordinator.gateway.request.TemplateKwargs;
import coop.sahkar.coordinator.gateway.request.ToolReader;
import coop.sahkar.coordinator.gateway.request.UnsupportedParameters;
import coop.sahkar.coordinator.gateway.request.UnsupportedParameters.Endpoint;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.DetokenizeReply;
import coop.sahkar.proto.v1.DetokenizeRequest;
import coop.sahkar.proto.v1.TokenizeReply;
import coop.sahkar.proto.v1.TokenizeRequest;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Serves {@code POST /tokenize}, {@code /detokenize} and {@code /apply-template} in the format of
 * vLLM or llama-server, depending on the request's fields. A worker that holds the model's head
 * does the work.
 */
public final class TokenizerService extends JsonService {
    private final GatewayPool pool;
    private final CompletionDispatcher dispatcher;
    private final TokenizerClient tokenizer;
    private final Operation operation;

    /** The endpoint that an instance serves. */
    public enum Operation {
        TOKENIZE,
        DETOKENIZE,
        APPLY_TEMPLATE
    }

    public TokenizerService(
            GatewayPool pool,
            CompletionDispatcher dispatcher,
            TokenizerClient tokenizer,
            Operation operation) {
        this.pool = pool;
        this.dispatcher = dispatcher;
        this.tokenizer = tokenizer;
        this.operation = operation;
    }

    @Override
    public HttpResponse handle(ServiceRequestContext context, AggregatedHttpRequest httpRequest) {
        Caller caller = Callers.of(context);
        JsonFields fields;
        try {
            fields =
                    dispatcher
                            .runner()
                            .models()
                            .parseWithDefaultModel(httpRequest.content().array());
        } catch (InvalidRequestException invalid) {
            return errorResponse(invalid.problem());
        }
        return dispatcher.withServedBy(
                caller,
                dispatcher.admit(
                        dispatcher.rateLimiter().acquireWithoutSession(caller),
                        TokenizerService::errorResponse,
                        permit ->
                                operation == Operation.DETOKENIZE
                                        ? detokenize(fields, caller, permit)
                                        : tokenize(context, fields, permit)));
    }

    private CompletableFuture<HttpResponse> tokenize(
            ServiceRequestContext context, JsonFields fields, Permit permit) {
        String model = fields.text("model", "");
        List<String> adjusted = UnsupportedParameters.check(fields, Endpoint.TOKENIZE);
        boolean llamaFormat = fields.has("content");
        boolean pieces = fields.flag("with_pieces") || fields.flag("return_token_strs");
        TokenizeRequest.Builder request =
                TokenizeRequest.newBuilder()
                        .setWithPieces(pieces)
                        .setWithText(operation == Operation.APPLY_TEMPLATE);
        if (fields.has("messages") || operation == Operation.APPLY_TEMPLATE) {
            readChat(fields, request, adjusted);
        } else {
            String text = fields.text(llamaFormat ? "content" : "prompt");
            if (text == null) {
                throw new InvalidRequestException(
                        "prompt", "prompt is missing; so are content and messages.");
            }
            request.setText(text)
                    .setAddSpecial(
                            fields.has("add_special")
                                    ? fields.flag("add_special")
                                    : fields.flag("add_special_tokens", !llamaFormat))
                    .setParseSpecial(fields.flag("parse_special", true));
        }
        return dispatcher
                .images()
                .decode(context, model, request.getChat(), "messages")
                .thenApply(chat -> request.hasChat() ? request.setChat(chat) : request)
                .thenCompose(decoded -> tokenizer.tokenize(model, Callers.of(context), decoded))
                .thenApply(permit::settleTokenized)
                .thenApply(reply -> Json.response(200, tokenizeJson(reply, llamaFormat, model)))
                .thenApply(response -> CompletionHeaders.withAdjusted(response, adjusted));
    }

    private static void readChat(
            JsonFields fields, TokenizeRequest.Builder request, List<String> adjusted) {
        HistoryRepairs repairs = new HistoryRepairs();
        Chat.Builder chat = new ChatReader(repairs).read(fields.get("messages")).toBuilder();
        if (repairs.anyRepaired()) {
            adjusted.add("messages");
        }
        if (fields.flag("add_special_tokens")) { // the chat template adds those that it needs
            adjusted.add("add_special_tokens");
        }
        TemplateKwargs.apply(fields, chat);
        chat.setContinuesLast(AssistantPrefill.isRequested(fields));
        request.setChat(chat.addAllTools(ToolReader.read(fields).toWire()))
                .setWithoutAnswer(!fields.flag("add_generation_prompt", true));
    }

    private ObjectNode tokenizeJson(TokenizeReply reply, boolean llamaFormat, String model) {
        if (operation == Operation.APPLY_TEMPLATE) {
            return Json.object().put("prompt", reply.getText());
        }
        return llamaFormat ? llamaServerJson(reply) : vllmJson(reply, model);
    }

    private static ObjectNode llamaServerJson(TokenizeReply reply) {
        ObjectNode json = Json.object();
        ArrayNode tokens = json.putArray("tokens");
        for (int i = 0; i < reply.getTokensCount(); i++) {
            if (reply.getPiecesCount() == 0) {
                tokens.add(reply.getTokens(i));
            } else {
                ObjectNode token = tokens.addObject();
                token.put("id", reply.getTokens(i));
                ByteString piece = reply.getPieces(i);
                if (piece.isValidUtf8()) {
                    token.put("piece", piece.toStringUtf8());
                } else { // a partial UTF-8 sequence
                    ArrayNode bytes = token.putArray("piece");
                    piece.forEach(b -> bytes.add(Byte.toUnsignedInt(b)));
                }
            }
        }
        return json;
    }

    private ObjectNode vllmJson(TokenizeReply reply, String model) {
        ObjectNode json = Json.object();
        json.put("count", reply.getTokensCount());
        json.put("max_model_len", pool.contextLength(tokenizer.modelId(model)));
        ArrayNode tokens = json.putArray("tokens");
        reply.getTokensList().forEach(tokens::add);
        if (reply.getPiecesCount() == 0) {
            json.putNull("token_strs");
        } else {
            ArrayNode pieces = json.putArray("token_strs");
            reply.getPiecesList().forEach(piece -> pieces.add(piece.toStringUtf8()));
        }
        return json;
    }

    private CompletableFuture<HttpResponse> detokenize(
            JsonFields fields, Caller caller, Permit permit) {
        String model = fields.text("model", "");
        JsonNode tokens = fields.get("tokens");
        if (tokens == null || !tokens.isArray()) {
            throw new InvalidRequestException("tokens", "tokens must be an array of token ids.");
        }
        DetokenizeRequest.Builder request = DetokenizeRequest.newBuilder();
        for (JsonNode token : tokens) {
            if (!token.isIntegralNumber() || !token.canConvertToInt() || token.intValue() < 0) {
                throw new InvalidRequestException(
                        "tokens", "tokens must be an array of token ids.");
            }
            request.addTokens(token.intValue());
        }
        return tokenizer
                .detokenize(model, caller, request)
                .thenApply(reply -> {
                    if (reply.hasProblem()) {
                        throw new InvalidRequestException(Wire.fromWire(reply.getProblem()));
                    }
                    permit.settleTokenized(tokens.size());
                    return Json.response(200, detokenizeJson(reply));
                });
    }

    private static ObjectNode detokenizeJson(DetokenizeReply reply) {
        ObjectNode json = Json.object();
        json.put("prompt", reply.getText());
        json.put("content", reply.getText());
        return json;
    }

    private static HttpResponse errorResponse(Problem problem) {
        return OpenAiErrors.response(problem);
    }
}
