package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpData;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.common.MediaType;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.Delta;
import coop.sahkar.proto.v1.Finished;
import coop.sahkar.proto.v1.GenerationEvent;
import coop.sahkar.proto.v1.ResumePoint;
import coop.sahkar.proto.v1.Started;
import java.util.List;
import org.jspecify.annotations.Nullable;

/** How one answer is written, whole or as a stream; owned by whoever writes it. */
interface ApiFormat {
    /**
     * One of a request's answers, complete.
     *
     * @param deltas what it is made of, in order
     */
    record Choice(List<Delta> deltas, Finished finished) {
        String text() {
            StringBuilder text = new StringBuilder();
            deltas.forEach(delta -> text.append(delta.getText()));
            return text.toString();
        }
    }

    /** It is known which model answers. */
    void started(Started started);

    /** The request field that holds the conversation or prompt. */
    default String historyField() {
        return "messages";
    }

    /** One of its runs begins. */
    default void begun(AdmissionController.Applicant run) {}

    /** How long its reader waits for signs of life. */
    default GatewayTimeouts patience(GatewayTimeouts usual) {
        return usual;
    }

    /** What a stream says of an event that brings no text. */
    default List<HttpData> news(GenerationEvent event) {
        return List.of();
    }

    /** The answer's session stands here now, for whoever goes on with it elsewhere. */
    default void goesOnFrom(ResumePoint point) {}

    /** Why the answer cannot be written on; null if it can. */
    default @Nullable Problem fault() {
        return null;
    }

    /** Content type of a stream. */
    MediaType streamType();

    /**
     * What keeps a waiting reader company; null for silence.
     *
     * @param why what it waits for, in a sentence; empty when that is not known
     */
    @Nullable HttpData ping(String why);

    /** The same among server-sent events: clients skip it, people who watch the bytes do not. */
    static HttpData comment(String why) {
        String sentence = why.isEmpty() ? "" : ": " + why.replaceAll("\\s+", " ") + "\n";
        return HttpData.ofUtf8(": ping\n" + sentence + "\n");
    }

    /** What a stream begins with. */
    List<HttpData> opening(int choice);

    /** What a stream says of more tokens; may be nothing. */
    List<HttpData> piece(int choice, Delta delta);

    /** What a stream says of a choice that is complete. */
    List<HttpData> ended(int choice, Finished finished);

    /**
     * How a stream ends.
     *
     * @param total the counts of all choices together
     */
    List<HttpData> closing(Finished total);

    /** What a stream says that cannot go on. */
    HttpData broken(Problem problem);

    /**
     * A whole answer.
     *
     * @param total the counts of all choices together
     */
    HttpData whole(List<Choice> choices, Finished total);

    /** The response when nothing has been answered yet. */
    HttpResponse refused(Problem problem);

    /** Whether each choice has a prompt of its own. */
    default boolean severalPrompts() {
        return false;
    }

    /** The counts of two choices together. */
    default Finished together(@Nullable Finished one, Finished other) {
        int more = severalPrompts() ? other.getPromptTokens() : 0;
        return one == null
                ? other
                : one.toBuilder()
                        .setPromptTokens(one.getPromptTokens() + more)
                        .setCompletionTokens(
                                one.getCompletionTokens() + other.getCompletionTokens())
                        .build();
    }
}
