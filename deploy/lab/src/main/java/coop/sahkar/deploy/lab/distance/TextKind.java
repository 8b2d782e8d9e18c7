package coop.sahkar.deploy.lab.distance;

import java.util.List;
import java.util.Locale;
import java.util.stream.Stream;

/** The kinds of text for which drafts are measured, each with its prompts. */
public enum TextKind {
    PROSE(
            List.of(
                    "Write a short story about a lighthouse keeper who finds a letter.",
                    "Explain to a ten-year-old why the seasons change.",
                    "Describe a morning at a vegetable market in a small town.",
                    "What are the arguments for and against a four-day working week?",
                    "Write a letter to a friend about your first week in a new city.",
                    "How did the printing press change life in Europe?",
                    "Give advice to someone who is about to adopt an old dog.",
                    "Explain how a farmers' co-operative works and why people join one.")),
    CODE(
            List.of(
                    "Write a Python function that merges two sorted lists, with a docstring and tests.",
                    "Write a Java class for a stack of integers with push, pop and peek.",
                    "Write a JavaScript function that groups an array of objects by a key.",
                    "Write a C function that reverses a singly linked list, and a main function that uses it.",
                    "Write a Python class for a bank account with deposit, withdraw and transfer.",
                    "Write a SQL schema for a library with books, members and loans.",
                    "Write a Go program that counts the words in a file.",
                    "Write a Python script that reads a CSV file and prints the mean of each column.")),
    EDITS(edits()),
    REASONING(
            prefixed(
                    "Think step by step. ",
                    "A train leaves at 9:40 and covers 210 km at 84 km/h. When does it arrive?",
                    "Three pumps fill a tank in 8 hours. How long do five pumps take?",
                    "Is 391 a prime number?",
                    "A shirt costs 640 rupees after a discount of 20 percent. What did it cost before?",
                    "In how many ways can five people sit around a table?",
                    "All members may vote, and some farmers are members. May all farmers vote?",
                    "Which is larger, 2 to the power of 30 or 3 to the power of 20?",
                    "How can one measure 4 litres with jugs of 3 and 5 litres?")),
    TOOL_CALLS(
            prefixed(
                    """
                    You have these tools: get_weather(city, day), read_file(path, first_line, last_line), \
                    send_mail(to, subject, body) and run_shell(command, folder). Reply only with calls, each as \
                    <tool_call>{"name": ..., "arguments": {...}}</tool_call>.

                    """,
                    "Will it rain in Pune or in Nagpur on Friday?",
                    "Show me the start of the build file and of the README.",
                    "Tell the office that the delivery is two days late.",
                    "Find the ten largest log files under /var/log.",
                    "Run the tests in the server folder, and then those of the client.",
                    "Invite the treasurer to a meeting about next year's budget.",
                    "Compare tomorrow's weather in three cities of Kerala.",
                    "Count the lines of Python in this repository.")),
    HINDI(
            List.of(
                    "मानसून के पहले दिन पर एक छोटी कहानी लिखिए।",
                    "सहकारी समिति कैसे काम करती है? हिंदी में समझाइए।",
                    "अपने मित्र को नए शहर के बारे में एक पत्र लिखिए।",
                    "मसाला चाय बनाने की विधि बताइए।",
                    "पेड़ हमारे लिए क्यों ज़रूरी हैं?",
                    "रेल यात्रा के एक अनुभव का वर्णन कीजिए।",
                    "बच्चों को रोज़ किताब क्यों पढ़नी चाहिए?",
                    "गाँव और शहर के जीवन की तुलना कीजिए।"));

    private static final String LETTER =
            """
            Dear members, the anual meeting of our co-operative will be held on the first Saturday of \
            March in the school hall. We will discus the accounts of the past year, elect two new \
            directors and decide wether to buy a second delivery van. Members who cannot attend may \
            send there vote by post. Lunch will be served after the meeting, and childern are welcome. \
            Please tell the office by the end of February how many people you will bring.\
            """;

    private static final String FUNCTION =
            """
            def summarize(orders):
                total = 0
                by_customer = {}
                for order in orders:
                    amount = order["price"] * order["quantity"]
                    total += amount
                    name = order["customer"]
                    by_customer[name] = by_customer.get(name, 0) + amount
                best = max(by_customer, key=by_customer.get)
                return {"total": total, "best_customer": best, "count": len(orders)}\
            """;

    @SuppressWarnings("ImmutableEnumChecker") // made by List.of
    private final List<String> prompts;

    TextKind(List<String> prompts) {
        this.prompts = prompts;
    }

    private static List<String> prefixed(String instruction, String... questions) {
        return Stream.of(questions).map(instruction::concat).toList();
    }

    private static List<String> edits() {
        return List.of(
                "Correct the spelling in this letter and repeat it in full:\n\n" + LETTER,
                "Rename total to revenue in this function and show the result:\n\n" + FUNCTION,
                "Repeat this letter, with April in place of March:\n\n" + LETTER,
                "Add type hints to this function and show the result:\n\n" + FUNCTION,
                "Repeat this letter, with a truck in place of the van:\n\n" + LETTER,
                "Make this function return None for an empty list:\n\n" + FUNCTION,
                "Repeat this letter with each sentence on a line of its own:\n\n" + LETTER,
                "Add comments to this function and show the result:\n\n" + FUNCTION);
    }

    public List<String> prompts() {
        return prompts;
    }

    public String label() {
        return name().toLowerCase(Locale.ROOT);
    }
}
