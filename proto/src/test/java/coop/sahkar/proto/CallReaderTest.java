package coop.sahkar.proto;

import static org.assertj.core.api.Assertions.assertThat;

import java.util.ArrayList;
import java.util.List;
import java.util.Random;
import java.util.Set;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Separates text from tool calls, however the completion is split into chunks. */
class CallReaderTest {
    private static final CallRules PARALLEL =
            new CallRules(Set.of("look_up", "add", "git/issues.list"), true);

    /**
     * Summarizes the parsed parts: text in quotes, tool calls as name and arguments; an incomplete
     * call ends in "…".
     */
    private static String parse(CallSyntax syntax, CallRules rules, List<String> pieces) {
        CallReader reader = new CallReader(syntax, rules);
        List<CallReader.Part> parts = new ArrayList<>();
        pieces.forEach(piece -> parts.addAll(reader.read(piece)));
        parts.addAll(reader.end());
        StringBuilder summary = new StringBuilder();
        StringBuilder text = new StringBuilder();
        boolean open = false;
        for (CallReader.Part part : parts) {
            if (part instanceof CallReader.Part.Text(String chunk)) {
                text.append(chunk);
                continue;
            }
            summary.append(quoted(text));
            switch (part) {
                case CallReader.Part.Text _ -> {}
                case CallReader.Part.Begun(int index, String name) -> {
                    summary.append(index).append(':').append(name).append(' ');
                    open = true;
                }
                case CallReader.Part.Arguments(_, String chunk) -> summary.append(chunk);
                case CallReader.Part.Ended _ -> {
                    summary.append(';');
                    open = false;
                }
            }
        }
        return summary.append(open ? "…" : "").append(quoted(text)).toString();
    }

    private static String quoted(StringBuilder text) {
        String quoted = text.isEmpty() ? "" : "'" + text + "'";
        text.setLength(0);
        return quoted;
    }

    private static List<String> splitRandomly(String text, Random random) {
        List<String> pieces = new ArrayList<>();
        int from = 0;
        while (from < text.length()) {
            int to = Math.min(text.length(), from + 1 + random.nextInt(6));
            pieces.add(text.substring(from, to));
            from = to;
        }
        return pieces;
    }

    @ParameterizedTest
    @CsvSource(
            delimiter = '|',
            quoteCharacter = '`',
            value = {
                "TAGGED|no calls at all| 'no calls at all'",
                "TAGGED|a < b <tool> <tool_cal| 'a < b <tool> <tool_cal'",
                "TAGGED|<tool_call>{`name`:`add`,`arguments`:{`a`:[1,2]}}</tool_call>| 0:add {`a`:[1,2]};",
                "TAGGED|Well. <tool_call> { `name` : `add`, `arguments` : {} } </tool_call> Done.| 'Well.'0:add {};'Done.'",
                "TAGGED|<tool_call>{`name`:`add`,`arguments`:{`a`:`}\\`{`}}</tool_call><tool_call>{`name`:`look_up`,`arguments`:{}}</tool_call>"
                        + "| 0:add {`a`:`}\\`{`};1:look_up {};",
                "TAGGED|<tool_call>{`name`:`add`,`arguments`:{`a`:1| 0:add {`a`:1…",
                "TAGGED|<tool_call>{`name`:`add`,`arg| '<tool_call>{`name`:`add`,`arg'",
                "TAGGED|<tool_call>{`name`:`unknown`,`arguments`:{}}</tool_call>| '<tool_call>{`name`:`unknown`,`arguments`:{}}</tool_call>'",
                "TAGGED|<tool_call>later</tool_call> <tool_call>{`name`:`add`,`arguments`:{}}| '<tool_call>later</tool_call>'0:add {};",
                "TAGGED|<tool_call>{`name`:`add`,`arguments`:{}| 0:add {};",
                "LISTED|[TOOL_CALLS] [{`name`:`add`,`arguments`:{`a`:1},`id`:`x12345678`}, {`name`:`add`,`arguments`:{}}]| 0:add {`a`:1};1:add {};",
                "LISTED|[{`name`:`add`,`arguments`:{}}]| 0:add {};",
                "LISTED|[1, 2]| '[1, 2]'",
                "LISTED|Numbers [{`name`:`add`,`arguments`:{}}]| 'Numbers [{`name`:`add`,`arguments`:{}}]'",
                "BARE|{`name`: `add`, `parameters`: {`a`: 1}}| 0:add {`a`: 1};",
                "BARE|{`name`: `add`, `parameters`: {}}; {`name`: `git/issues.list`, `parameters`: {}}| 0:add {};1:git/issues.list {};",
                "BARE|{`type`: `function`, `name`: `add`, `parameters`: {`a`: 1}}| 0:add {`a`: 1};",
                "BARE|{`name`: `add`, `type`: `function`, `parameters`: {}}| 0:add {};",
                "BARE|{`name`: `add`, `parameters`: {}, `type`: `function`}; {`parameters`: {`name`: `}`}, `name`: `add`}| 0:add {};1:add {`name`: `}`};",
                "BARE|{`type`: `function`, `function`: {`name`: `add`, `arguments`: {}}, `id`: `1`}| 0:add {};",
                "BARE|{`type`: `function`, `function`: `add`, `parameters`: {}}| 0:add {};",
                "BARE|{`type`: `fruit`, `name`: `add`, `parameters`: {}}| '{`type`: `fruit`, `name`: `add`, `parameters`: {}}'",
                "BARE|{`parameters`: {`a`: 1}, `name`: `odd`}| '{`parameters`: {`a`: 1}, `name`: `odd`}'",
                "BARE|{`parameters`: {`a`: 1}}| '{`parameters`: {`a`: 1}}'",
                "BARE|{`parameters`: {`a`| '{`parameters`: {`a`'",
                "BARE|{`name`: `add`}| '{`name`: `add`}'",
                "TAGGED|<tool_call>{`name`: `add`}</tool_call>| 0:add {};",
                "TAGGED|<tool_call>{`name`: `add`, `arguments`: null}</tool_call>| 0:add {};",
                "TAGGED|<tool_call>{`arguments`: {`a`: 1}, `name`: `add`}</tool_call>Ok| 0:add {`a`: 1};'Ok'",
                "LISTED|I add. [TOOL_CALLS][{`id`:`x`,`name`:`add`,`arguments`:{}}]| 'I add.'0:add {};",
                "LISTED|What is [TOOL_CALLS] for?| 'What is [TOOL_CALLS] for?'",
                "BARE|{`title`: `add`}| '{`title`: `add`}'",
                "BARE|So: {`name`: `add`, `parameters`: {}}| 'So: {`name`: `add`, `parameters`: {}}'",
            })
    void separatesToolCallsFromText(CallSyntax syntax, String completion, String expected) {
        String text = completion.replace('`', '"');
        String wanted = expected.replace('`', '"');
        assertThat(parse(syntax, PARALLEL, List.of(text))).isEqualTo(wanted);
        for (int seed = 0; seed < 50; seed++) {
            assertThat(parse(syntax, PARALLEL, splitRandomly(text, new Random(seed))))
                    .as("split with seed %d", seed)
                    .isEqualTo(wanted);
        }
    }

    @Test
    void withoutParallelCallsOutputAfterTheFirstCallIsDropped() {
        CallRules one = new CallRules(Set.of("add"), false);
        String call = "<tool_call>{\"name\":\"add\",\"arguments\":{}}</tool_call>";
        assertThat(parse(CallSyntax.TAGGED, one, List.of("So." + call + call + "More.")))
                .isEqualTo("'So.'0:add {};");
    }

    @Test
    void plainTextIsEmittedImmediately() {
        CallReader reader = new CallReader(CallSyntax.TAGGED, PARALLEL);
        assertThat(reader.read("A worker <")).containsExactly(new CallReader.Part.Text("A worker"));
        assertThat(reader.read("b")).containsExactly(new CallReader.Part.Text(" <b"));
    }
}
