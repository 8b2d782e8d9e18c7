package coop.sahkar.worker.chattemplate;

import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Python string formatting: {@code '%s' % value} and {@code '{}'.format(value)}. */
final class StringFormatting {
    private static final Pattern PERCENT =
            Pattern.compile("%(?:\\((\\w+)\\))?([-+ 0#]*)(\\d{0,4})(?:\\.(\\d{1,3}))?([a-zA-Z%])");
    private static final Pattern BRACES =
            Pattern.compile("\\{\\{|\\}\\}|\\{(\\w{0,9})(?:!([rs]))?(?::([^{}]*))?\\}|[{}]");

    private StringFormatting() {}

    static Object percent(Object format, Object args, RenderBudget budget) {
        List<Object> values = args instanceof Tuple tuple ? List.copyOf(tuple) : List.of(args);
        Iterator<Object> next = values.iterator();
        Matcher matcher = PERCENT.matcher(Values.text(format));
        StringBuilder text = new StringBuilder();
        while (matcher.find()) {
            String kind = matcher.group(5);
            String value =
                    kind.equals("%") ? "%" : spec(matcher).format(argumentFor(matcher, args, next));
            matcher.appendReplacement(text, Matcher.quoteReplacement(value));
            budget.chargeText(text.length());
        }
        boolean isContainer =
                args instanceof Map || (args instanceof List && !(args instanceof Tuple));
        if (next.hasNext() && !isContainer) {
            throw TemplateException.failed("too many arguments for the format string");
        }
        return matcher.appendTail(text).toString();
    }

    private static Object argumentFor(Matcher matcher, Object args, Iterator<Object> next) {
        String name = matcher.group(1);
        if (name != null && args instanceof Map<?, ?> map && map.get(name) != null) {
            return map.get(name);
        }
        if (name != null || !next.hasNext()) {
            throw TemplateException.failed("not enough arguments for the format string");
        }
        return next.next();
    }

    private static FormatSpec spec(Matcher matcher) {
        String flags = matcher.group(2);
        char kind = matcher.group(5).charAt(0);
        boolean zeros = flags.contains("0") && "src".indexOf(kind) < 0;
        return new FormatSpec(
                zeros && !flags.contains("-") ? "0" : " ",
                flags.contains("-") ? '<' : zeros ? '=' : '>',
                flags.contains("+") ? '+' : flags.contains(" ") ? ' ' : '-',
                flags.contains("#"),
                FormatSpec.parseInt(matcher.group(3), 0),
                "",
                FormatSpec.parseInt(matcher.group(4), -1),
                kind);
    }

    /**
     * Implements {@code format(…)}. Fields may have names and format specs, but no attribute or
     * index access.
     */
    static String braces(String format, Arguments args, RenderBudget budget) {
        Matcher matcher = BRACES.matcher(format);
        StringBuilder text = new StringBuilder();
        int next = 0;
        while (matcher.find()) {
            String name = matcher.group(1);
            String value;
            if (name != null) {
                boolean numbered = name.isEmpty() || Character.isDigit(name.charAt(0));
                int index = name.isEmpty() ? next++ : FormatSpec.parseInt(numbered ? name : "", 0);
                Object found = numbered ? args.find(index, "") : args.named().get(name);
                if (found == null) {
                    throw TemplateException.failed("not enough arguments for the format string");
                }
                Object converted = "r".equals(matcher.group(2)) ? PythonText.repr(found) : found;
                String spec = matcher.group(3) == null ? "" : matcher.group(3);
                value = FormatSpec.parse(spec, converted).format(converted);
            } else if (matcher.group().length() == 2) {
                value = matcher.group().substring(1);
            } else {
                throw TemplateException.failed("unmatched brace in the format string");
            }
            matcher.appendReplacement(text, Matcher.quoteReplacement(value));
            budget.chargeText(text.length());
        }
        return matcher.appendTail(text).toString();
    }
}
