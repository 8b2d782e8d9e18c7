package coop.sahkar.worker.chattemplate;

import java.util.Iterator;
import java.util.List;
import java.util.Map;
import java.util.regex.Matcher;
import java.util.regex.Pattern;

/** Texts with places for values: {@code '%s' % value} and {@code '{}'.format(value)}. */
final class StringFormatting {
    private static final Pattern PERCENT =
            Pattern.compile("%(?:\\((\\w+)\\))?([-+ 0#]*)(\\d{0,4})(?:\\.(\\d{1,3}))?([a-zA-Z%])");
    private static final Pattern BRACES =
            Pattern.compile("\\{\\{|\\}\\}|\\{(\\w{0,9})(?:!([rs]))?(?::([^{}]*))?\\}|[{}]");

    private StringFormatting() {}

    static Object percent(Object format, Object given, RenderBudget budget) {
        List<Object> values = given instanceof Tuple tuple ? List.copyOf(tuple) : List.of(given);
        Iterator<Object> next = values.iterator();
        Matcher places = PERCENT.matcher(Values.text(format));
        StringBuilder text = new StringBuilder();
        while (places.find()) {
            String kind = places.group(5);
            String value = kind.equals("%") ? "%" : form(places).write(pick(places, given, next));
            places.appendReplacement(text, Matcher.quoteReplacement(value));
            budget.text(text.length());
        }
        boolean several =
                given instanceof Map || (given instanceof List && !(given instanceof Tuple));
        if (next.hasNext() && !several) {
            throw TemplateException.failed("a format has fewer places than there are values");
        }
        return places.appendTail(text).toString();
    }

    private static Object pick(Matcher places, Object given, Iterator<Object> next) {
        String name = places.group(1);
        if (name != null && given instanceof Map<?, ?> map && map.get(name) != null) {
            return map.get(name);
        }
        if (name != null || !next.hasNext()) {
            throw TemplateException.failed("a format has a place without a value");
        }
        return next.next();
    }

    private static FormatSpec form(Matcher place) {
        String flags = place.group(2);
        char kind = place.group(5).charAt(0);
        boolean zeros = flags.contains("0") && "src".indexOf(kind) < 0;
        return new FormatSpec(
                zeros && !flags.contains("-") ? "0" : " ",
                flags.contains("-") ? '<' : zeros ? '=' : '>',
                flags.contains("+") ? '+' : flags.contains(" ") ? ' ' : '-',
                flags.contains("#"),
                FormatSpec.number(place.group(3), 0),
                "",
                FormatSpec.number(place.group(4), -1),
                kind);
    }

    /** {@code format(…)}, whose places may have names and forms, but no parts of values. */
    static String braces(String format, Arguments given, RenderBudget budget) {
        Matcher places = BRACES.matcher(format);
        StringBuilder text = new StringBuilder();
        int next = 0;
        while (places.find()) {
            String name = places.group(1);
            String value;
            if (name != null) {
                boolean numbered = name.isEmpty() || Character.isDigit(name.charAt(0));
                int place = name.isEmpty() ? next++ : FormatSpec.number(numbered ? name : "", 0);
                Object found = numbered ? given.find(place, "") : given.named().get(name);
                if (found == null) {
                    throw TemplateException.failed("a format has a place without a value");
                }
                Object shown = "r".equals(places.group(2)) ? PythonText.shown(found) : found;
                String form = places.group(3) == null ? "" : places.group(3);
                value = FormatSpec.of(form, shown).write(shown);
            } else if (places.group().length() == 2) {
                value = places.group().substring(1);
            } else {
                throw TemplateException.failed("a format has a brace that says nothing");
            }
            places.appendReplacement(text, Matcher.quoteReplacement(value));
            budget.text(text.length());
        }
        return places.appendTail(text).toString();
    }
}
