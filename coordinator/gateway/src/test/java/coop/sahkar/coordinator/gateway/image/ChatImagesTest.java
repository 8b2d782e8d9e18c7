package coop.sahkar.coordinator.gateway.image;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.protobuf.ByteString;
import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpRequest;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.CacheOptions;
import coop.sahkar.coordinator.gateway.Caller;
import coop.sahkar.coordinator.gateway.GatewayFixture;
import coop.sahkar.coordinator.gateway.ScriptedHead;
import coop.sahkar.coordinator.gateway.ScriptedPool;
import coop.sahkar.coordinator.gateway.completion.CompletionHeaders;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.MessageContent;
import coop.sahkar.coordinator.gateway.core.ModelResolver;
import coop.sahkar.coordinator.gateway.core.RequestRules;
import coop.sahkar.coordinator.gateway.generation.GenerationRunner;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.http.RequestMemory;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.proto.RgbImage;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatImage;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.GenerationGrpc;
import coop.sahkar.proto.v1.ImagePixels;
import coop.sahkar.testing.SystemStage;
import io.grpc.ManagedChannel;
import io.grpc.Status;
import io.grpc.netty.shaded.io.grpc.netty.NettyChannelBuilder;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Base64;
import java.util.Collections;
import java.util.List;
import java.util.Map;
import java.util.function.Function;
import java.util.function.Supplier;
import org.junit.jupiter.api.AfterAll;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestInstance;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Images in the requests of every API, up to what a head receives. */
@TestInstance(TestInstance.Lifecycle.PER_CLASS)
@SystemStage
class ChatImagesTest {
    private static final String CHAT = "/v1/chat/completions";
    private static final byte[] FILE = TestImages.resource("orientation-6.jpg");

    /** A JPEG of noise is far smaller than its compressed pixels. */
    private static final String NOISE =
            part(base64(TestImages.encode(TestImages.noise(1000, 1000), "jpeg")));

    private final GatewayFixture fixture = new GatewayFixture();
    private final ScriptedHead head = fixture.head("a", ScriptedHead.replying("A flag."));

    @BeforeEach
    void giveTheModelAProjector() {
        fixture.pool.readsImages = true;
    }

    @AfterAll
    void close() {
        fixture.close();
    }

    private static String base64(byte[] file) {
        return Base64.getEncoder().encodeToString(file);
    }

    private static String part(String url) {
        return "{'type':'image_url','image_url':{'url':'%s'}}".formatted(url);
    }

    private static String userMessage(String part, int copies) {
        return "'messages':[{'role':'user','content':[%s]}]"
                .formatted(String.join(",", Collections.nCopies(copies, part)));
    }

    /** Posts fields in single quotes; the media type of {@code DATA_URL} is wrong on purpose. */
    private Caller.Reply post(String path, String fields) {
        return fixture.caller.post(
                path,
                "{'model':'%s','stream':false,%s}"
                        .formatted(ScriptedPool.NAME, fields)
                        .replace('\'', '"')
                        .replace("DATA_URL", "data:image/png;base64,FILE_DATA")
                        .replace("FILE_DATA", base64(FILE)));
    }

    /** The contents that the head received, with each image's size at its offset. */
    private String received(Caller.Reply reply) {
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        return render(head.requests.getLast().getRequest().getChat());
    }

    private static String render(Chat chat) {
        List<String> contents = new ArrayList<>();
        for (ChatMessage message : chat.getMessagesList()) {
            ByteString content = message.getContentBytes();
            for (ChatImage image : message.getImagesList().reversed()) {
                ImagePixels pixels = image.getPixels();
                content =
                        content.substring(0, image.getOffset())
                                .concat(
                                        ByteString.copyFromUtf8(
                                                "<%dx%d>"
                                                        .formatted(
                                                                pixels.getWidth(),
                                                                pixels.getHeight())))
                                .concat(content.substring(image.getOffset()));
            }
            contents.add(content.toStringUtf8());
        }
        return String.join("/", contents)
                .replace(MessageContent.PLACEHOLDER, "NONE")
                .replace(MessageContent.DROPPED_IMAGE, "OLD")
                .replace('\n', '+');
    }

    private static void assertRefused(Caller.Reply reply, String message) {
        assertThat(reply.status()).as(reply.body()).isEqualTo(400);
        assertThat(reply.body()).contains(message);
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '"',
            textBlock =
                    """
                    /v1/chat/completions | 'messages':[{'role':'user','content':[{'type':'text','text':'é'},\
                    {'type':'text','text':'क'},{'type':'image_url','image_url':{'url':'DATA_URL'}},\
                    {'type':'image_url','image_url':'DATA_URL'},{'type':'text','text':'B'}]}] | é+क<64x32><64x32>B
                    /v1/chat/completions | 'messages':[{'role':'tool','content':\
                    [{'type':'image_url','image_url':{'url':'DATA_URL'}}]}] | /<64x32>
                    /v1/responses | 'input':[{'role':'user','content':[{'type':'input_text','text':'A'},\
                    {'type':'input_image','image_url':'DATA_URL'}]}] | A<64x32>
                    /v1/responses | 'input':[{'type':'function_call_output','call_id':'c','output':\
                    [{'type':'input_image','image_url':'DATA_URL'}]}] | /<64x32>
                    /v1/responses | 'input':[{'type':'computer_call_output','call_id':'c','output':\
                    {'type':'computer_screenshot','image_url':'DATA_URL'}}] | /<64x32>
                    /v1/messages | 'messages':[{'role':'user','content':[{'type':'image','source':\
                    {'type':'base64','data':'FILE_DATA'}},{'type':'text','text':'B'}]}] | <64x32>B
                    /v1/messages | 'messages':[{'role':'user','content':[{'type':'tool_result','content':\
                    [{'type':'text','text':'A'},{'type':'image','source':{'data':'FILE_DATA'}}]},\
                    {'type':'image','source':{'data':'FILE_DATA'}}]}] | /A<64x32>/<64x32>
                    /api/chat | 'messages':[{'role':'user','content':'B','images':['FILE_DATA']}] | <64x32>B
                    /api/chat | 'messages':[{'role':'tool','images':['FILE_DATA']}] | /<64x32>
                    /api/generate | 'prompt':'B','images':['FILE_DATA'] | <64x32>B
                    """)
    void aHeadReceivesPixelsAtTheirPlaceInTheText(String path, String fields, String expected) {
        assertThat(received(post(path, fields))).isEqualTo(expected);
    }

    @Test
    void tokensAreCountedFromTheDimensionsAlone() {
        for (String path : List.of(CHAT + "/input_tokens", "/tokenize")) {
            head.tokenized.clear();
            assertThat(post(path, userMessage(part("DATA_URL"), 1)).status()).isEqualTo(200);
            assertThat(render(head.tokenized.getLast().getChat())).isEqualTo("<64x32>");
            assertThat(RequestRules.pixelBytes(head.tokenized.getLast().getChat())).isZero();
        }
    }

    @Test
    void aNewHeadReceivesTheImagesAgain() {
        try (GatewayFixture pool = new GatewayFixture()) {
            pool.pool.readsImages = true;
            pool.head(
                    "a",
                    (_, call) -> {
                        call.started();
                        call.token(0, "A ");
                        call.out.onError(Status.UNAVAILABLE.asRuntimeException());
                    });
            ScriptedHead second = pool.head("b", ScriptedHead.replying("A ", "flag."));
            String message = userMessage(part("data:image/jpeg;base64," + base64(FILE)), 1);
            String body =
                    "{'model':'%s',%s}".formatted(ScriptedPool.NAME, message).replace('\'', '"');

            assertThat(pool.caller.post(CHAT, body).body()).contains("A flag.");
            ChatImage image =
                    second.requests.getLast().getRequest().getChat().getMessages(0).getImages(0);
            assertThat(RgbImage.fromWire(image.getPixels()).rgb()).hasSize(64 * 32 * 3);
        }
    }

    @Test
    void aResentImageIsNotDecodedAgain() throws Exception {
        try (GenerationRunner runner =
                new GenerationRunner(
                        fixture.pool,
                        GatewayFixture.TIMEOUTS,
                        new ModelResolver(fixture.pool, Map.of()),
                        PageVisibility.POOL)) {
            ChatImages images = new ChatImages(runner);
            ServiceRequestContext context =
                    ServiceRequestContext.of(HttpRequest.of(HttpMethod.POST, CHAT));
            var authenticator = fixture.pool.accessControl().authenticator();
            Callers.store(context, authenticator, Callers.authenticate(authenticator, context));
            new RequestMemory(0).serve((_, _) -> HttpResponse.of(200), context, context.request());
            Chat chat =
                    request(ChatImage.newBuilder().setFile(ByteString.copyFrom(FILE))).getChat();
            Supplier<ImagePixels> decode =
                    () ->
                            Caller.result(images.decodeAll(context, ScriptedPool.NAME, chat))
                                    .getMessages(0)
                                    .getImages(0)
                                    .getPixels();
            ImagePixels first = decode.get();
            assertThat(decode.get()).isSameAs(first);

            Callers.setOptions(context, new CacheOptions("a", false), false);
            ImagePixels uncached = decode.get();
            Callers.setOptions(context, new CacheOptions("a", true), false);
            ImagePixels salted = decode.get();
            assertThat(salted).isNotSameAs(first).isNotSameAs(uncached).isSameAs(decode.get());
            Callers.setOptions(context, new CacheOptions("a", false), false);
            assertThat(decode.get()).isNotSameAs(salted);
        }
    }

    @Test
    void lowDetailIsCachedApartFromHighDetail() {
        String url = base64(TestImages.blankPng(1024, 100));
        for (String detail : List.of("high", "low", "high")) {
            assertThat(received(post(CHAT, userMessage(part(url + "','detail':'" + detail), 1))))
                    .isEqualTo(detail.equals("low") ? "<512x50>" : "<1024x100>");
        }
    }

    @ParameterizedTest
    @CsvSource({
        "https://images.invalid/cat.png, does not fetch",
        "'data:image/png;base64,%%%', not valid base64",
        "'data:image/heic;base64,AAAAGGZ0eXBoZWlj', Image 1 is a HEIC",
        "'data:image/png;base64,iVBORw0KGgoAAAAN', Image 1 is damaged",
        "'data:image/svg+xml;base64,PHN2Zy8+', 'not a PNG, JPEG, WebP or GIF'"
    })
    void anUnreadableImageIsRefusedInTheLatestTurnAndReplacedInEarlierOnes(
            String url, String error) {
        String messages = userMessage(part(url), 1);
        assertRefused(post(CHAT, messages), error);
        Caller.Reply later =
                post(CHAT, messages.replace("]}]", "]},{'role':'user','content':'B'}]"));
        assertThat(received(later)).isEqualTo("NONE/B");
        assertThat(later.header(CompletionHeaders.ADJUSTED)).isEqualTo("messages");
    }

    @Test
    void aFileIdIsRefused() {
        assertRefused(
                post(
                        "/v1/responses",
                        "'input':[{'role':'user','content':[{'type':'input_image','file_id':'f'}]}]"),
                "input[0].content[0].image_url cannot be a file id");
    }

    @Test
    void aTextModelRefusesAUsersImageAndGetsAPlaceholderForATools() {
        fixture.pool.readsImages = false;
        String messages = userMessage("{'type':'text','text':'A'}," + part("DATA_URL"), 1);
        assertRefused(post(CHAT, messages), "does not read images");
        assertThat(received(post(CHAT, messages.replace("'user'", "'tool'")))).isEqualTo("/A+NONE");
    }

    @Test
    void limitsAreCheckedBeforeAnyImageIsDecoded() {
        String large = part(base64(TestImages.blankPng(8000, 8000)));
        assertRefused(post(CHAT, userMessage(large, 8)), "512 megapixels in total");
        assertRefused(post(CHAT, userMessage(part("DATA_URL"), 101)), "101 images");
    }

    @Test
    void theImagesOfOneMessageAreScaledToWhatAHeadCanReceive() {
        // Noise takes three bytes per pixel, so a twelfth of the limit holds 836 × 836.
        assertThat(counted(userMessage(NOISE, 12))).matches("(<(79|8[0-2])\\dx\\d{3}>){12}");
    }

    @Test
    void theOldestScreenshotsBecomeNotesWhenTheirPixelsAreTooLarge() {
        String step =
                "{'role':'user','content':[" + NOISE + "]},{'role':'assistant','content':'A'},";
        assertThat(counted("'messages':[" + step.repeat(10) + "{'role':'user','content':'B'}]"))
                .isEqualTo("OLD/A/".repeat(4) + "<1000x1000>/A/".repeat(6) + "B");
    }

    /** Like {@link #received}, for more pixels than the scripted head takes. */
    private String counted(String fields) {
        Caller.Reply reply = post(CHAT + "/input_tokens", fields);
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        return render(head.tokenized.getLast().getChat());
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '"',
            textBlock =
                    """
                    /v1/chat/completions | messages | {'role':'tool','content':\
                    [{'type':'image_url','image_url':'DATA_URL'}]}
                    /v1/responses | input | {'type':'function_call_output','output':\
                    [{'type':'input_image','image_url':'DATA_URL'}]}
                    /v1/messages | messages | {'role':'user','content':[{'type':'tool_result','content':\
                    [{'type':'image','source':{'data':'FILE_DATA'}}]}]}
                    /api/chat | messages | {'role':'tool','images':['FILE_DATA']}
                    """)
    void toolResultsAreNeverRefused(String path, String field, String result) {
        List<String> history = new ArrayList<>();
        for (int i = 0; i < 101; i++) {
            history.addAll(List.of("{'role':'assistant','content':'A'}", result));
        }
        for (byte[] file : List.of(TestImages.blankPng(1093, 5), Arrays.copyOf(FILE, 50))) {
            history.add(result.replaceAll("DATA_URL|FILE_DATA", base64(file)));
        }
        Caller.Reply reply = post(path, "'%s':[%s]".formatted(field, String.join(",", history)));

        // Ollama's API also truncates the chat to the context, which removes some of the notes.
        assertThat(received(reply).replaceAll("[A/+]", ""))
                .matches("(OLD){1,32}(<64x32>){69}<1093x11>NONE");
        assertThat(reply.header(CompletionHeaders.ADJUSTED)).contains(field);
    }

    @Test
    void onlyChatsMayExceedTheSizeLimitForText() {
        String padded = base64(Arrays.copyOf(FILE, GatewayLimits.MAX_TEXT_REQUEST_BYTES));
        String messages = userMessage(part(padded), 1);
        assertThat(received(post(CHAT, messages))).isEqualTo("<64x32>");
        assertThat(post("/v1/embeddings", messages).status()).isEqualTo(413);
    }

    @Test
    void aStoredResponseKeepsItsImages() {
        String padded = base64(Arrays.copyOf(FILE, 2 * GatewayLimits.MAX_STORED_RESPONSE_BYTES));
        String input =
                "'input':[{'role':'user','content':[{'type':'input_image','image_url':'%s'}]}]"
                        .formatted(padded);
        String id = post("/v1/responses", input).json().get("id").stringValue();
        assertThat(
                        received(
                                post(
                                        "/v1/responses",
                                        "'input':'B','previous_response_id':'" + id + "'")))
                .isEqualTo("<64x32>/A flag./B");
    }

    @Test
    void aStoredConversationOutlivesItsOldestImages() {
        int fileBytes = GatewayLimits.MAX_STORED_IMAGE_BYTES * 2 / 5;
        String input =
                "'input':[{'role':'user','content':[{'type':'input_image','image_url':'%s'}]}]"
                        .formatted(base64(Arrays.copyOf(FILE, fileBytes)));
        String previous = "";
        for (int turn = 0; turn < 3; turn++) {
            String id = post("/v1/responses", input + previous).json().get("id").stringValue();
            previous = ",'previous_response_id':'" + id + "'";
        }
        assertThat(received(post("/v1/responses", "'input':'B'" + previous)))
                .isEqualTo("OLD/A flag./OLD/A flag./<64x32>/A flag./B");
    }

    @Test
    void truncationKeepsAnImageBetweenItsTexts() {
        String text = "{'type':'input_text','text':'%s'}";
        String parts =
                String.join(
                        ",",
                        text.formatted("é ".repeat(ScriptedPool.CONTEXT_LENGTH) + "before"),
                        "{'type':'input_image','image_url':'DATA_URL'}",
                        text.formatted("after"));
        assertThat(
                        received(
                                post(
                                        "/v1/responses",
                                        "'truncation':'auto','input':[{'role':'user','content':["
                                                + parts
                                                + "]}]")))
                .contains("[...]")
                .endsWith("before<64x32>after");
    }

    @Test
    void grpcTakesFilesAndRefusesPixelsAndBadOffsets() {
        ManagedChannel channel =
                NettyChannelBuilder.forAddress("127.0.0.1", fixture.gateway.port())
                        .usePlaintext()
                        .build();
        try {
            GenerationGrpc.GenerationBlockingStub stub = GenerationGrpc.newBlockingStub(channel);
            Function<ChatImage.Builder, String> error =
                    image -> {
                        List<GenerationEvent> events = new ArrayList<>();
                        stub.generate(request(image)).forEachRemaining(events::add);
                        return events.getLast().getFailed().getProblem().getMessage();
                    };
            ChatImage.Builder file =
                    ChatImage.newBuilder().setFile(ByteString.copyFrom(FILE)).setOffset(2);
            assertThat(error.apply(file)).isEmpty();
            assertThat(render(head.requests.getLast().getRequest().getChat()))
                    .isEqualTo("é<64x32>B");
            assertThat(stub.countTokens(request(file)).hasProblem()).isFalse();
            assertThat(render(head.tokenized.getLast().getChat())).isEqualTo("é<64x32>B");

            assertThat(error.apply(file.clone().setOffset(1))).contains("offsets");
            assertThat(error.apply(file.clone().setOffset(4))).contains("offsets");
            assertThat(error.apply(file.clone().setPixels(ImagePixels.getDefaultInstance())))
                    .contains("must be a file");
            assertThat(
                            stub.countTokens(request(file.setFile(ByteString.EMPTY)))
                                    .getProblem()
                                    .getMessage())
                    .contains("not a PNG");
        } finally {
            channel.shutdownNow();
        }
    }

    private static GenerateRequest request(ChatImage.Builder image) {
        ChatMessage.Builder message =
                ChatMessage.newBuilder().setRole("user").setContent("éB").addImages(image);
        return GenerateRequest.newBuilder()
                .setModel(ScriptedPool.NAME)
                .setChat(Chat.newBuilder().addMessages(message))
                .build();
    }
}
