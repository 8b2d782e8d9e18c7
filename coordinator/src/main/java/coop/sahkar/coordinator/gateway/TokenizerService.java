package coop.sahkar.coordinator.gateway;

import com.google.protobuf.ByteString;
import com.linecorp.armeria.common.AggregatedHttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.Wire;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.DetokenizeReply;
import coop.sahkar.proto.v1.DetokenizeRequest;
import coop.sahkar.proto.v1.TokenizeReply;
import coop.sahkar.proto.v1.TokenizeRequest;
import java.util.concurrent.CompletableFuture;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * {@code POST /tokenize}, {@code /detokenize} and {@code /apply-template}, as vLLM and
 * llama-server; which of them is told by the request's fields. A worker that holds the model's head
 * does it.
 */
final class TokenizerService extends JsonService {
    private final GatewayPool pool;
    private final CompletionDispatcher answering;
    private final TokenizerClient heads;
    private final Operation kind;

    /** What is asked. */
    enum Operation {
        /** Tokens of a text. */
        CUT,
        /** Text of tokens. */
        JOIN,
        /** A chat as its model's template writes it. */
        TEMPLATE
    }

    TokenizerService(
            GatewayPool pool,
            CompletionDispatcher answering,
            TokenizerClient heads,
            Operation kind) {
        this.pool = pool;
        this.answering = answering;
        this.heads = heads;
        this.kind = kind;
    }

    @Override
    HttpResponse answer(ServiceRequestContext context, AggregatedHttpRequest whole) {
        return HttpResponse.of(
                answering
                        .turnstile()
                        .question(Callers.of(context))
                        .thenCompose(turn ->
                                answer(whole, turn).thenApply(said -> turn.headers().on(said))));
    }

    private CompletableFuture<HttpResponse> answer(
            AggregatedHttpRequest whole, RateLimiter.Decision turn) {
        if (turn instanceof RateLimiter.Decision.Rejected(Problem problem, var _)) {
            return CompletableFuture.completedFuture(refused(problem));
        }
        try {
            JsonFields fields = answering.runner().models().asked(whole.content().array());
            return kind == Operation.JOIN ? join(fields) : cut(fields);
        } catch (InvalidRequestException wrong) {
            return CompletableFuture.completedFuture(refused(wrong.problem()));
        }
    }

    private CompletableFuture<HttpResponse> cut(JsonFields fields) {
        String model = fields.text("model", "");
        boolean llama = fields.has("content");
        boolean pieces = fields.flag("with_pieces") || fields.flag("return_token_strs");
        TokenizeRequest.Builder request =
                TokenizeRequest.newBuilder()
                        .setWithPieces(pieces)
                        .setWithText(kind == Operation.TEMPLATE);
        if (fields.has("messages") || kind == Operation.TEMPLATE) {
            Chat.Builder chat =
                    new ChatReader(new HistoryRepairs()).read(fields.get("messages")).toBuilder();
            TemplateKwargs.write(fields, chat);
            request.setChat(chat.addAllTools(ToolReader.read(fields).toWire()))
                    .setWithoutAnswer(!fields.flag("add_generation_prompt", true));
        } else {
            String text = fields.text(llama ? "content" : "prompt");
            if (text == null) {
                throw new InvalidRequestException(
                        "prompt", "prompt is missing; so are content and messages.");
            }
            request.setText(text)
                    .setAddSpecial(
                            fields.has("add_special")
                                    ? fields.flag("add_special")
                                    : fields.flag("add_special_tokens", !llama))
                    .setParseSpecial(fields.flag("parse_special", true));
        }
        return heads.tokenize(model, request)
                .thenApply(reply ->
                        reply.hasProblem()
                                ? refused(Wire.fromWire(reply.getProblem()))
                                : Json.response(200, told(reply, llama, model)));
    }

    private ObjectNode told(TokenizeReply reply, boolean llama, String model) {
        if (kind == Operation.TEMPLATE) {
            return Json.object().put("prompt", reply.getText());
        }
        return llama ? llama(reply) : vllm(reply, model);
    }

    private static ObjectNode llama(TokenizeReply reply) {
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
                } else { // a part of a character
                    ArrayNode bytes = token.putArray("piece");
                    piece.forEach(one -> bytes.add(Byte.toUnsignedInt(one)));
                }
            }
        }
        return json;
    }

    private ObjectNode vllm(TokenizeReply reply, String model) {
        ObjectNode json = Json.object();
        json.put("count", reply.getTokensCount());
        json.put("max_model_len", pool.contextLength(heads.modelId(model)));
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

    private CompletableFuture<HttpResponse> join(JsonFields fields) {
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
        return heads.detokenize(model, request)
                .thenApply(reply ->
                        reply.hasProblem()
                                ? refused(Wire.fromWire(reply.getProblem()))
                                : Json.response(200, joined(reply)));
    }

    private static ObjectNode joined(DetokenizeReply reply) {
        ObjectNode json = Json.object();
        json.put("prompt", reply.getText());
        json.put("content", reply.getText());
        return json;
    }

    private static HttpResponse refused(Problem problem) {
        return OpenAiErrors.response(problem);
    }
}
