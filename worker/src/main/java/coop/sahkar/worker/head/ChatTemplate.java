package coop.sahkar.worker.head;

import coop.sahkar.proto.CallSyntax;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.worker.chattemplate.Template;
import coop.sahkar.worker.chattemplate.TemplateException;
import java.time.LocalDateTime;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.jspecify.annotations.Nullable;

/**
 * A model's chat template: turns a conversation into the text the model was trained on. Safe for
 * use by many threads.
 */
public final class ChatTemplate {
    /** ChatML, which many models know; for those that know its tokens and bring no template. */
    public static final String DEFAULT_SOURCE =
            "{% for message in messages %}{{ '<|im_start|>' + message['role'] + '\\n'"
                    + " + message['content'] + '<|im_end|>\\n' }}{% endfor %}"
                    + "{% if add_generation_prompt %}{{ '<|im_start|>assistant\\n' }}{% endif %}";

    /** Characters of a template. The longest in use have about 20,000. */
    private static final int MAX_SOURCE = 256 * 1024;

    private static final int MAX_TEXT = 2 * Limits.MAX_PROMPT_BYTES;

    private static final String NONE =
            "This model has no chat template, as models have none that only continue texts. Use"
                    + " plain completions, or publish it with a template.";

    static final LocalDateTime PROBE_TIME = LocalDateTime.of(2026, 1, 2, 3, 4);
    private static final ChatTurn PROBE = new ChatTurn("user", "probe-of-user");

    private final @Nullable Template template;
    private final String unusable;
    private final String bosText;
    private final String eosText;
    private final @Nullable ToolSupport tools;
    private final Optional<ReasoningTags> thoughts;

    /** Whether messages come as lists of parts, which some templates of models that see expect. */
    private final boolean inParts;

    private ChatTemplate(
            @Nullable Template template,
            String unusable,
            String bos,
            String eos,
            Optional<ReasoningTags> thoughts) {
        this.thoughts = thoughts;
        this.template = template;
        this.unusable = unusable;
        this.bosText = bos;
        this.eosText = eos;
        this.tools = null;
        this.inParts = false;
    }

    private ChatTemplate(ChatTemplate same, @Nullable ToolSupport tools, boolean inParts) {
        this.thoughts = same.thoughts;
        this.template = same.template;
        this.unusable = same.unusable;
        this.bosText = same.bosText;
        this.eosText = same.eosText;
        this.tools = tools;
        this.inParts = inParts;
    }

    /** What rendering came to. */
    public sealed interface Rendering {}

    /**
     * The conversation as text.
     *
     * @param startsWithBos whether it begins with the begin-of-text token's text, so that none must
     *     be put in front
     * @param rewritten whether {@link HistoryRewriter} had to change the conversation
     */
    public record Rendered(String text, boolean startsWithBos, boolean rewritten)
            implements Rendering {}

    /** It cannot be rendered. */
    public record Refused(Problem problem, TemplateException.Kind kind) implements Rendering {}

    /** Of a model that has none and knows no tokens of {@link #DEFAULT_SOURCE}. */
    public static ChatTemplate none() {
        return new ChatTemplate(null, NONE, "", "", Optional.empty());
    }

    /**
     * Takes a template as it stands in a GGUF; never fails, see {@link #check}.
     *
     * @param source null or blank: the default
     * @param bosText text of the begin-of-text token; empty when there is none
     * @param eosText text of the end-of-text token; empty when there is none
     */
    public static ChatTemplate of(@Nullable String source, String bosText, String eosText) {
        String given = source == null || source.isBlank() ? DEFAULT_SOURCE : source;
        if (given.length() > MAX_SOURCE) {
            return unusable("it is too long", bosText, eosText);
        }
        try {
            ChatTemplate plain =
                    new ChatTemplate(
                            Template.of(given), "", bosText, eosText, ReasoningTags.in(given));
            ChatTemplate other = new ChatTemplate(plain, null, true);
            ChatTemplate template = !plain.tellsUser() && other.tellsUser() ? other : plain;
            return given.contains("tool")
                    ? new ChatTemplate(template, ToolProbe.of(template), template.inParts)
                    : template;
        } catch (TemplateException e) {
            return unusable(e.problem(), bosText, eosText);
        }
    }

    private boolean tellsUser() {
        return render(List.of(PROBE), true, PROBE_TIME) instanceof Rendered(String text, _, _)
                && text.contains(PROBE.content());
    }

    private static ChatTemplate unusable(String why, String bosText, String eosText) {
        return new ChatTemplate(null, broken(why), bosText, eosText, Optional.empty());
    }

    /** What the model's thoughts stand between, if it has such. */
    Optional<ReasoningTags> thoughts() {
        return thoughts;
    }

    /**
     * Tries the template on small conversations.
     *
     * @return why nobody can chat with the model; empty when it works. A template may refuse
     *     conversations by itself, such as those with a system message, but not the plainest.
     */
    public Optional<Problem> check() {
        ChatTurn system = new ChatTurn("system", "probe-of-system");
        ChatTurn assistant = new ChatTurn("assistant", "probe-of-assistant");
        Rendering plain = render(List.of(PROBE), true, PROBE_TIME);
        if (plain instanceof Refused(Problem problem, _)) {
            return Optional.of(problem);
        }
        if (plain instanceof Rendered(String text, _, _) && !text.contains(PROBE.content())) {
            return Optional.of(problem(broken("it leaves out what the user says")));
        }
        for (List<ChatTurn> turns :
                List.of(List.of(system, PROBE), List.of(PROBE, assistant, PROBE))) {
            if (renderAsIs(
                                    turns,
                                    List.of(),
                                    TemplateValues.CallStyle.PARSED,
                                    true,
                                    PROBE_TIME,
                                    Map.of())
                            instanceof Refused(Problem problem, TemplateException.Kind kind)
                    && kind != TemplateException.Kind.REFUSED) {
                return Optional.of(problem);
            }
        }
        return Optional.empty();
    }

    /** How the model is to write calls of functions in conversations rendered here. */
    public CallSyntax callSyntax() {
        return tools == null ? CallSyntax.TAGGED : tools.syntax();
    }

    /**
     * The grammar for an answer in which functions are called.
     *
     * @param open one that leaves open how calls are written
     * @return empty if the model calls in a format of its own and need not call: a grammar for text
     *     with calls would forbid it that
     */
    String callGrammar(String open) {
        boolean own =
                tools != null
                        && (tools.format() != null
                                || thoughts.filter(ReasoningTags::channels).isPresent());
        return own && CallSyntax.allowsText(open) ? "" : callSyntax().complete(open);
    }

    /** How the template renders tool calls; null if it does not. */
    @Nullable ToolSupport toolUse() {
        return tools;
    }

    /** Whether a text begins with the begin-of-text token's. */
    boolean startsWithBos(String text) {
        return !bosText.isEmpty() && text.startsWith(bosText);
    }

    /** Renders a conversation without functions. */
    public Rendering render(List<ChatTurn> turns, boolean answerNext, LocalDateTime now) {
        return render(turns, List.of(), answerNext, now);
    }

    /**
     * Renders a conversation. One that the template rejects is rewritten by {@link
     * HistoryRewriter}.
     *
     * @param tools functions that may be called; said in plain words if the template knows none
     * @param answerNext whether to end with what begins the assistant's answer
     * @param now the date that some templates put in
     */
    public Rendering render(
            List<ChatTurn> turns, List<Tool> tools, boolean answerNext, LocalDateTime now) {
        return render(turns, tools, answerNext, now, Map.of());
    }

    /**
     * The same with further variables.
     *
     * @param values by name; those that every template gets cannot be changed
     */
    Rendering render(
            List<ChatTurn> turns,
            List<Tool> offered,
            boolean answerNext,
            LocalDateTime now,
            Map<String, Object> values) {
        ToolSupport use = tools;
        if (use == null) {
            List<ChatTurn> spoken = PlainTextTools.spoken(turns, offered);
            return render(
                    spoken, List.of(), TemplateValues.CallStyle.PARSED, answerNext, now, values);
        }
        return use.offers()
                ? render(turns, offered, use.calls(), answerNext, now, values)
                : render(
                        PlainTextTools.offered(turns, offered, use.example()),
                        List.of(),
                        use.calls(),
                        answerNext,
                        now,
                        values);
    }

    private Rendering render(
            List<ChatTurn> said,
            List<Tool> known,
            TemplateValues.CallStyle how,
            boolean answerNext,
            LocalDateTime now,
            Map<String, Object> values) {
        return new HistoryRewriter(turns -> renderAsIs(turns, known, how, answerNext, now, values))
                .render(said);
    }

    /** Leaves it to the template to say what functions there are, and what it refuses. */
    Rendering renderAsIs(
            List<ChatTurn> turns,
            List<Tool> known,
            TemplateValues.CallStyle how,
            boolean answerNext,
            LocalDateTime now,
            Map<String, Object> values) {
        if (template == null) {
            return new Refused(problem(unusable), TemplateException.Kind.SYNTAX);
        }
        Map<String, @Nullable Object> variables = new HashMap<>(values);
        variables.put("tools", known.isEmpty() ? null : TemplateValues.tools(known));
        variables.put("documents", null);
        variables.put("add_generation_prompt", answerNext);
        variables.put("bos_token", bosText);
        variables.put("eos_token", eosText);
        try {
            variables.put("messages", TemplateValues.messages(turns, how, inParts));
            String text = template.render(variables, now, MAX_TEXT);
            return new Rendered(text, startsWithBos(text), false);
        } catch (TemplateException e) {
            return e.kind() == TemplateException.Kind.REFUSED
                    ? new Refused(refused(e.problem()), e.kind())
                    : new Refused(problem(broken(e.problem())), e.kind());
        }
    }

    private static Problem refused(String why) {
        return Problem.inField(
                "messages", "The model's chat template refuses this conversation: " + why);
    }

    private static Problem problem(String sentence) {
        return Problem.of(Problem.Kind.INVALID_REQUEST, sentence);
    }

    private static String broken(String why) {
        return "The model's chat template cannot be used here: %s. Use plain completions, or publish"
                        .formatted(why)
                + " the model with another template.";
    }
}
