package coop.sahkar.coordinator.gateway;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.proto.v1.GenerateRequest;
import java.util.stream.Collectors;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import org.junit.jupiter.params.provider.ValueSource;

/** What chat front ends send, whose users cannot edit the requests. */
class FrontEndRequestsTest {
    @RegisterExtension static final GatewayFixture.Shared SHARED = new GatewayFixture.Shared();

    private static final String CHAT = "/v1/chat/completions";
    private static final String MESSAGES = "/v1/messages";
    private static final String RESPONSES = "/v1/responses";
    private static final String OLLAMA = "/api/chat";
    private static final String HELLO = "{`role`:`user`,`content`:`Hi`}";

    private final GatewayFixture fixture = SHARED.get();
    private final ScriptedHead head = fixture.head("a", ScriptedHead.replying("A"));

    /** A backtick stands for a quotation mark. */
    private Caller.Reply post(String path, String messages, String fields) {
        String body =
                "{`model`:`%s`,`stream`:false,`%s`:[%s]%s}"
                        .formatted(
                                ScriptedPool.NAME,
                                path.equals(RESPONSES) ? "input" : "messages",
                                messages,
                                fields);
        return fixture.caller.post(path, body.replace('`', '"'));
    }

    private GenerateRequest sent(String path, String messages, String fields) {
        Caller.Reply reply = post(path, messages, fields);
        assertThat(reply.status()).as(reply.body()).isEqualTo(200);
        return head.requests.getLast().getRequest();
    }

    private String prompt(String path, String messages) {
        return sent(path, messages, "").getChat().getMessagesList().stream()
                .map(message -> "<%s>%s".formatted(message.getRole(), message.getContent()))
                .collect(Collectors.joining());
    }

    @ParameterizedTest
    @ValueSource(strings = {CHAT, MESSAGES, RESPONSES, OLLAMA})
    void zeroMeansUnsetWhereItHasNoOtherMeaning(String path) {
        String zeros =
                "`seed`:1,`max_tokens`:0,`max_completion_tokens`:0,`max_output_tokens`:0,`num_predict`:0,`repetition_penalty`:0,`repeat_penalty`:0.0,`n`:0,`best_of`:0";
        String format = path.equals(OLLAMA) ? ",`options`:{%s}" : ",%s";

        GenerateRequest withZeros = sent(path, HELLO, format.formatted(zeros));

        assertThat(withZeros.toBuilder().clearRequestId().build())
                .isEqualTo(
                        sent(path, HELLO, format.formatted("`seed`:1")).toBuilder()
                                .clearRequestId()
                                .build());
    }

    @Test
    void aZeroDoesNotHideAnotherNameOfItsField() {
        GenerateRequest request =
                sent(
                        CHAT,
                        HELLO,
                        ",`max_completion_tokens`:0,`max_tokens`:7,`repetition_penalty`:0,`rep_pen`:1.5");

        assertThat(request.getMaxTokens()).isEqualTo(7);
        assertThat(request.getSampling().getRepetitionPenalty()).isEqualTo(1.5f);
    }

    @ParameterizedTest
    @ValueSource(strings = {CHAT, MESSAGES, RESPONSES})
    void aRangeIsGivenAsPeopleWriteIt(String path) {
        assertThat(post(path, HELLO, ",`repetition_penalty`:11").body())
                .contains("from 0.01 to 10.");
    }

    @ParameterizedTest
    @ValueSource(strings = {CHAT, MESSAGES, RESPONSES, OLLAMA})
    void theModelLearnsWhoSpeaks(String path) {
        String messages =
                """
                {`role`:`system`,`name`:`example_user`,`content`:`Ahoy`},{`role`:`user`,`name`:`Ann`,`content`:`a`},
                {`role`:`assistant`,`name`:`Bob`,`content`:`b`},{`role`:`user`,`name`:`Ann`,`content`:`Ann: c`},
                {`role`:`assistant`,`name`:`Bob`,`content`:`d`},{`role`:`user`,`name`:`user`,`content`:`e`}
                """;

        assertThat(prompt(path, messages))
                .isEqualTo(
                        "<system>example_user: Ahoy<user>Ann: a<system>The following replies are by Bob.<assistant>b<user>Ann: c<assistant>d<user>e");
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            textBlock =
                    """
                    /v1/chat/completions | {`role`:`assistant`,`content`:null,`refusal`:`I cannot.`} | <assistant>I cannot.
                    /v1/chat/completions | {`role`:`assistant`,`parts`:[{`type`:`text`,`text`:`Yes.`}]} | <assistant>Yes.
                    /v1/chat/completions | {`role`:`user`,`content`:`a`,`files`:[{`id`:1}]} | [An attachment
                    /v1/messages | {`role`:`user`,`content`:[{`type`:`document`,`title`:`Lease`,`context`:`2024`,`source`:{`type`:`text`,`data`:`a`}}]} | <user>Lease/2024/a
                    /v1/messages | {`role`:`user`,`content`:[{`type`:`search_result`,`title`:`Rain`,`source`:`atlas`,`content`:`a`}]} | <user>Rain/atlas/a
                    /v1/messages | {`role`:`user`,`content`:[{`type`:`tool_result`,`is_error`:true,`content`:`a`}]} | <tool>[The call failed.]/a
                    """)
    void textOutsideTheContentReachesTheModel(String path, String earlier, String expected) {
        assertThat(prompt(path, earlier + "," + HELLO)).contains(expected.replace('/', '\n'));
    }

    @ParameterizedTest
    @ValueSource(strings = {CHAT, MESSAGES, RESPONSES, OLLAMA})
    void anAttachmentThatTheModelCannotReadIsRefused(String path) {
        for (String field : new String[] {"images", "files", "attachments", "videos", "audio"}) {
            Caller.Reply reply =
                    post(
                            path,
                            "{`role`:`user`,`content`:`What is this?`,`%s`:[`aGk=`]}"
                                    .formatted(field),
                            "");

            assertThat(reply.status()).as(field).isEqualTo(400);
            assertThat(reply.body()).contains(field.equals("images") ? "image" : field);
        }
        assertThat(
                        prompt(
                                path,
                                "{`role`:`user`,`content`:`Hi`,`images`:[],`files`:null,`id`:`m1`}"))
                .isEqualTo("<user>Hi");
    }
}
