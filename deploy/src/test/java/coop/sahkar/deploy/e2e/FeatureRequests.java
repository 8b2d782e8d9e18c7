package coop.sahkar.deploy.e2e;

import static java.util.Objects.requireNonNull;
import static java.util.stream.Collectors.joining;
import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.model.store.publish.PublishOptions;
import java.io.IOException;
import java.net.http.HttpResponse;
import java.util.EnumMap;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.json.JsonMapper;

/**
 * Requests whose features a worker of 0.4.0 ignores or refuses unless the ticket names their
 * capabilities. A coordinator of 0.4.0 likewise needs those names in the worker's hello.
 */
final class FeatureRequests {
    private static final String CHAT = "/v1/chat/completions";
    private static final String COMPLETION = "/v1/completions";
    private static final String MESSAGES =
            "'messages':[{'role':'user','content':'Tell me a story.'}],'temperature':0";
    private static final String BUDGET_OF_THREE = MESSAGES + ",'reasoning_budget_tokens':3";
    private static final String SAMPLED = "'prompt':'Once upon a time','temperature':1.5,'seed':7";
    private static final int STOP_STRINGS = 100;

    /** The fields are JSON with single quotes. */
    private enum Request {
        BUDGET(CHAT, BUDGET_OF_THREE),
        /** The bundled model never ends its reasoning, so this needs a budget too. */
        SCHEMA_AFTER_REASONING(
                CHAT,
                BUDGET_OF_THREE
                        + ",'response_format':{'type':'json_schema',"
                        + "'json_schema':{'name':'n','schema':{'enum':['twelve']}}}"),
        WITHOUT_XTC(COMPLETION, SAMPLED),
        XTC(COMPLETION, SAMPLED + ",'xtc_probability':1,'xtc_threshold':0.001"),
        MANY_STOP_STRINGS(COMPLETION, SAMPLED + ",'stop':" + stopStrings());

        private final String path;
        private final String fields;

        Request(String path, String fields) {
            this.path = path;
            this.fields = fields;
        }
    }

    private record Response(String reasoning, String text) {}

    private final String model;
    private Map<Request, Response> baseline = Map.of();

    /** Takes the id of the bundled model, published {@link #withReasoning}. */
    FeatureRequests(String model) {
        this.model = model;
    }

    /** Adds a chat template that opens a reasoning block. */
    static PublishOptions withReasoning(PublishOptions options) {
        return options.withName("reasoning")
                .withChatTemplate(
                        "{{ messages[-1].content }}"
                                + "{% if enable_thinking %}<think>{% else %}<think></think>{% endif %}");
    }

    /**
     * Stores the responses of a pool that runs only the baseline; each feature must affect them.
     */
    void recordBaseline(String gateway) throws IOException, InterruptedException {
        baseline = sendAll(gateway);
        assertThat(List.of(baseline(Request.BUDGET), baseline(Request.SCHEMA_AFTER_REASONING)))
                .allSatisfy(response -> {
                    assertThat(response.reasoning()).isNotBlank();
                    assertThat(response.text()).isNotBlank();
                });
        assertThat(baseline(Request.SCHEMA_AFTER_REASONING).text()).contains("\"twelve\"");
        String plain = baseline(Request.WITHOUT_XTC).text();
        assertThat(baseline(Request.XTC).text()).isNotEqualTo(plain);
        assertThat(plain).startsWith(baseline(Request.MANY_STOP_STRINGS).text() + "e");
    }

    void assertSameAsBaseline(String gateway) throws IOException, InterruptedException {
        assertThat(sendAll(gateway)).isEqualTo(baseline);
    }

    private Response baseline(Request request) {
        return requireNonNull(baseline.get(request));
    }

    /** Only the last one occurs in the text. */
    private static String stopStrings() {
        return IntStream.range(1, STOP_STRINGS)
                .mapToObj(i -> "'absent-" + i + "'")
                .collect(joining(",", "[", ",'e']"));
    }

    private Map<Request, Response> sendAll(String gateway)
            throws IOException, InterruptedException {
        Http http = new Http(gateway);
        Map<Request, Response> responses = new EnumMap<>(Request.class);
        for (Request request : Request.values()) {
            String body = "{'model':'%s','max_tokens':40,%s}".formatted(model, request.fields);
            HttpResponse<String> reply = http.post(request.path, body.replace('\'', '"'));
            assertThat(reply.statusCode()).as("%s: %s", request, reply.body()).isEqualTo(200);
            assertThat(reply.headers().allValues("x-sahkar-adjusted")).as("%s", request).isEmpty();
            JsonNode choice = JsonMapper.shared().readTree(reply.body()).at("/choices/0");
            responses.put(
                    request,
                    new Response(
                            choice.at("/message/reasoning_content").asString(""),
                            choice.at(request.path.equals(CHAT) ? "/message/content" : "/text")
                                    .asString("")));
        }
        return responses;
    }
}
