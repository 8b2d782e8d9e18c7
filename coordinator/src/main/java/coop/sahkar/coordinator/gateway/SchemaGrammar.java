package coop.sahkar.coordinator.gateway;

import coop.sahkar.proto.Limits;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Makes of a JSON schema a grammar whose every sentence is a JSON text that validates. Objects hold
 * the properties that are declared, in their order, and no others; what a grammar cannot hold to is
 * refused by name, annotations are passed over.
 */
final class SchemaGrammar {
    private static final Set<String> TYPES =
            Set.of("object", "array", "string", "number", "integer", "boolean", "null");

    private final JsonNode whole;
    private final String top;
    private final String prefix;
    private final Map<String, String> rules = new LinkedHashMap<>();
    private final Map<String, String> references = new LinkedHashMap<>();
    private int depth;
    private final Set<String> unfolding = new LinkedHashSet<>();

    private SchemaGrammar(JsonNode whole, String top, String prefix) {
        this.whole = whole;
        this.top = top;
        this.prefix = prefix;
    }

    /** A grammar for any JSON object. */
    static String anyObject() {
        SchemaGrammar made = new SchemaGrammar(Json.object(), "", "");
        made.rules.put("root", made.use("object"));
        return made.text();
    }

    /**
     * A grammar for a schema.
     *
     * @param at the schema's place in the request, for what is refused
     * @throws InvalidRequestException naming the keyword that cannot be honoured
     */
    static String of(JsonNode schema, String at) {
        return of(schema, at, "");
    }

    /** The same with rules that can stand beside those of another schema's, by another prefix. */
    static String of(JsonNode schema, String at, String prefix) {
        SchemaGrammar made = new SchemaGrammar(schema, at, prefix);
        made.rules.put("root", "");
        made.rules.put("root", made.rule(schema, at));
        String text = made.text();
        if (text.length() > Limits.MAX_GRAMMAR_CHARS) {
            throw new InvalidRequestException(at, at + " makes too large a grammar; ask for less.");
        }
        return text;
    }

    private String text() {
        StringBuilder text = new StringBuilder();
        rules.forEach((name, body) -> text.append(name).append(" ::= ").append(body).append('\n'));
        return text.toString();
    }

    /** Puts a shared rule in, and what it needs. */
    private String use(String name) {
        String body = JsonRules.body(name);
        if (body != null && rules.putIfAbsent(name, body) == null) {
            needs(body);
        }
        return name;
    }

    private void needs(String body) {
        String bare = body.replaceAll("\"(\\\\.|[^\"\\\\])*\"|\\[(\\\\.|[^\\]\\\\])*\\]", " ");
        for (String word : bare.split("[^a-z]+", -1)) {
            use(word);
        }
    }

    private String add(String body, String at) {
        if (rules.size() >= GatewayLimits.MAX_SCHEMA_RULES) {
            throw new InvalidRequestException(
                    top, at + ": the schema has too many parts; ask for less.");
        }
        String name = prefix + "r" + rules.size();
        rules.put(name, body);
        return name;
    }

    /** The name of a rule for a schema. */
    private String rule(JsonNode schema, String at) {
        if (depth >= GatewayLimits.MAX_SCHEMA_DEPTH) {
            throw new InvalidRequestException(top, top + " nests too deep; ask for less.");
        }
        depth++;
        String name = unfolded(schema, at);
        depth--;
        return name;
    }

    private String unfolded(JsonNode schema, String at) {
        if (schema.isBoolean() && schema.booleanValue()) {
            return use("value");
        }
        if (!(schema instanceof ObjectNode object)) {
            throw new InvalidRequestException(at, at + " must be a schema, an object.");
        }
        SchemaKeywords.check(object, at);
        JsonFields fields = new JsonFields(object);
        if (fields.has("$ref")) {
            return reference(JsonFields.text(object.get("$ref"), at + ".$ref"), at);
        }
        if (object.has("const") || fields.has("enum")) {
            return add(choices(object, types(fields, at), at), at);
        }
        // Of oneOf's schemas a value may follow only one; those that people write exclude each
        // other.
        for (String some : List.of("anyOf", "oneOf", "allOf")) {
            if (fields.has(some)) {
                return add(alternatives(object.get(some), some, at), at);
            }
        }
        List<String> types = types(fields, at);
        if (types.isEmpty()) {
            SchemaKeywords.requireUnbounded(object, at);
            return use("value");
        }
        List<String> bodies = new ArrayList<>();
        types.forEach(type -> bodies.add(ofType(type, fields, at)));
        return bodies.size() == 1 ? bodies.getFirst() : add(String.join(" | ", bodies), at);
    }

    private String reference(String pointer, String at) {
        String known = references.get(pointer);
        if (known != null) {
            if (unfolding.contains(pointer)) {
                throw new InvalidRequestException(
                        at + ".$ref", at + ".$ref goes round in a circle that holds nothing.");
            }
            return known;
        }
        JsonNode target = target(pointer, at);
        // The rule has its name before its body, so that a schema may hold itself.
        String name = add("", at);
        references.put(pointer, name);
        unfolding.add(pointer);
        String body = rule(target, top + pointer.substring(1).replace('/', '.'));
        unfolding.remove(pointer);
        rules.put(name, body);
        return name;
    }

    private JsonNode target(String pointer, String at) {
        String place = at + ".$ref";
        if (!pointer.startsWith("#")) {
            throw new InvalidRequestException(
                    place, place + " must point into the schema, such as #/$defs/a.");
        }
        JsonNode target = whole;
        for (String step : pointer.substring(1).split("/", -1)) {
            if (!step.isEmpty()) {
                target = target.path(step.replace("~1", "/").replace("~0", "~"));
            }
        }
        if (target.isMissingNode()) {
            throw new InvalidRequestException(place, place + " points to nothing.");
        }
        return target;
    }

    private static String choices(ObjectNode object, List<String> types, String at) {
        List<JsonNode> values = new ArrayList<>();
        if (object.has("const")) {
            values.add(object.get("const"));
        } else if (object.get("enum").isArray()) {
            object.get("enum").forEach(values::add);
        }
        List<String> literals = new ArrayList<>();
        for (JsonNode value : values) {
            if (types.isEmpty()
                    || types.stream().anyMatch(type -> SchemaKeywords.is(value, type))) {
                literals.add(JsonRules.literal(value));
            }
        }
        if (literals.isEmpty()) {
            throw new InvalidRequestException(
                    at + ".enum", at + ".enum must list at least one value of the type.");
        }
        return String.join(" | ", literals);
    }

    private String alternatives(JsonNode schemas, String word, String at) {
        String place = at + "." + word;
        if (!schemas.isArray() || schemas.isEmpty()) {
            throw new InvalidRequestException(place, place + " must list at least one schema.");
        }
        if (word.equals("allOf") && schemas.size() > 1) {
            throw new InvalidRequestException(
                    place, place + " with several schemas is not supported; write one.");
        }
        List<String> names = new ArrayList<>();
        InvalidRequestException refused = null;
        for (int i = 0; i < schemas.size(); i++) {
            if (!schemas.get(i).isContainer() && !schemas.get(i).isBoolean()) {
                rule(schemas.get(i), place + "[" + i + "]"); // says what is wrong
            }
            try {
                names.add(possible(schemas.get(i), place + "[" + i + "]"));
            } catch (InvalidRequestException impossible) {
                refused = refused == null ? impossible : refused;
            }
        }
        if (names.isEmpty() && refused != null) {
            throw refused;
        }
        return String.join(" | ", names);
    }

    /** A rule for one of several schemas; nothing is left of it where it cannot be had. */
    private String possible(JsonNode schema, String at) {
        Map<String, String> rulesBefore = new LinkedHashMap<>(rules);
        Map<String, String> referencesBefore = new LinkedHashMap<>(references);
        Set<String> unfoldingBefore = new LinkedHashSet<>(unfolding);
        int depthBefore = depth;
        try {
            return rule(schema, at);
        } catch (InvalidRequestException impossible) {
            rules.clear();
            rules.putAll(rulesBefore);
            references.clear();
            references.putAll(referencesBefore);
            unfolding.clear();
            unfolding.addAll(unfoldingBefore);
            depth = depthBefore;
            throw impossible;
        }
    }

    private static List<String> types(JsonFields fields, String at) {
        JsonNode node = fields.get("type");
        List<String> types = new ArrayList<>();
        if (node == null) {
            if (fields.has("properties")) {
                types.add("object");
            } else if (fields.has("items") || fields.has("prefixItems")) {
                types.add("array");
            }
            return types;
        }
        if (node.isArray()) {
            node.forEach(one -> types.add(one.isString() ? one.stringValue() : ""));
        } else {
            types.add(node.isString() ? node.stringValue() : "");
        }
        if (types.isEmpty() || !TYPES.containsAll(types)) {
            throw new InvalidRequestException(at + ".type", at + ".type must name JSON types.");
        }
        return types;
    }

    private String ofType(String type, JsonFields fields, String at) {
        return switch (type) {
            case "object" -> object(SchemaKeywords.map(fields, at), at);
            case "array" -> array(fields, at);
            case "string" -> string(fields, at);
            case "integer" -> integer(fields, at);
            case "number" -> {
                NumberRange range = NumberRange.of(fields, at);
                yield range == null ? use(type) : add(range.grammar(), at);
            }
            default -> use(type);
        };
    }

    private String object(JsonFields fields, String at) {
        JsonNode more = fields.get("additionalProperties");
        if (more != null && !more.isBoolean() && !more.isObject()) {
            throw new InvalidRequestException(
                    at + ".additionalProperties",
                    at + ".additionalProperties must be true, false or a schema.");
        }
        ObjectNode properties = declared(fields, more, at);
        Set<String> required = required(fields.get("required"), properties, at);
        if (properties.isEmpty()) {
            if (more != null && more.isBoolean() && !more.booleanValue()) {
                return add("\"{}\"", at);
            }
            String value =
                    more == null || more.isBoolean()
                            ? use("value")
                            : held(more, at + ".additionalProperties");
            return add("\"{\" (" + pairs(key(fields, at), value) + ")? \"}\"", at);
        }
        String rest = "";
        String first = "";
        for (Map.Entry<String, JsonNode> property :
                new ArrayList<>(properties.properties()).reversed()) {
            String place = at + ".properties." + property.getKey();
            String pair =
                    JsonRules.literal(Json.text(property.getKey()))
                            + " "
                            + use("colon")
                            + " "
                            + held(property.getValue(), place);
            boolean must = required.contains(property.getKey());
            first = must ? pair + " " + rest : pair + " " + rest + " | " + emptyOr(first);
            first = add(first, place);
            String behind = use("comma") + " " + pair;
            rest = add((must ? behind : "(" + behind + ")?") + " " + rest, place);
        }
        return add("\"{\" " + first + " \"}\"", at);
    }

    /** The properties that have names: a record's keys may be listed apart from their values. */
    private ObjectNode declared(JsonFields fields, @Nullable JsonNode more, String at) {
        ObjectNode declared = Json.object();
        JsonFields properties = fields.inner("properties");
        if (properties != null) {
            declared.setAll(properties.object());
        }
        if (more != null && more.isObject()) {
            JsonFields names = names(fields, at);
            for (JsonNode list :
                    Arrays.asList(
                            names == null ? null : names.get("enum"), fields.get("required"))) {
                for (JsonNode name : list == null ? List.<JsonNode>of() : list.values()) {
                    declared.putIfAbsent(JsonFields.text(name, at + ".propertyNames"), more);
                }
            }
        }
        return declared;
    }

    private @Nullable JsonFields names(JsonFields fields, String at) {
        JsonFields names = fields.inner("propertyNames");
        return names != null
                        && names.has("$ref")
                        && target(names.text("$ref", ""), at) instanceof ObjectNode described
                ? new JsonFields(described)
                : names;
    }

    /** The names of other properties. */
    private String key(JsonFields fields, String at) {
        JsonFields names = names(fields, at);
        if (names == null) {
            return use("string");
        }
        String place = at + ".propertyNames";
        SchemaKeywords.check(names.object(), place);
        if (!names.text("type", "string").equals("string")) {
            throw new InvalidRequestException(place, place + " must allow strings.");
        }
        return string(names, place);
    }

    /** What stands inside brackets may hold what is being unfolded. */
    private String held(JsonNode schema, String at) {
        Set<String> outside = new LinkedHashSet<>(unfolding);
        unfolding.clear();
        String name = rule(schema, at);
        unfolding.addAll(outside);
        return name;
    }

    private String pairs(String key, String value) {
        String pair = key + " " + use("colon") + " " + value;
        return pair + " (" + use("comma") + " " + pair + ")*";
    }

    private static Set<String> required(
            @Nullable JsonNode names, ObjectNode properties, String at) {
        Set<String> required = new LinkedHashSet<>();
        String place = at + ".required";
        if (names != null && !names.isArray()) {
            throw new InvalidRequestException(place, place + " must be an array of names.");
        }
        for (JsonNode name : names == null ? List.<JsonNode>of() : names.values()) {
            String text = JsonFields.text(name, place);
            if (!properties.has(text)) {
                throw new InvalidRequestException(
                        place, place + " names what properties does not declare.");
            }
            required.add(text);
        }
        return required;
    }

    private String array(JsonFields fields, String at) {
        JsonNode items = fields.get("items");
        int least = count(fields, "minItems", 0, at);
        int most = count(fields, "maxItems", -1, at);
        if (fields.has("prefixItems")) {
            return tuple(fields.get("prefixItems"), items, least, most, at);
        }
        if (items != null && items.isArray()) { // as schemas had it before 2020
            return tuple(items, fields.get("additionalItems"), least, most, at);
        }
        String item = items == null ? use("value") : held(items, at + ".items");
        if (most == 0) {
            return add("\"[]\"", at);
        }
        requireOrder(least, most, at, "Items");
        String more = use("comma") + " " + item;
        String times = "{" + Math.max(0, least - 1) + "," + (most < 0 ? "" : most - 1) + "}";
        String body = item + " (" + more + ")" + times;
        return add("\"[\" " + (least == 0 ? "(" + body + ")?" : body) + " \"]\"", at);
    }

    /** An array whose first items have schemas of their own; it gets no more than it must have. */
    private String tuple(
            @Nullable JsonNode firsts, @Nullable JsonNode others, int least, int most, String at) {
        String place = at + ".prefixItems";
        if (firsts == null || !firsts.isArray() || firsts.isEmpty()) {
            throw new InvalidRequestException(place, place + " must list at least one schema.");
        }
        requireOrder(least, most, at, "Items");
        int size = Math.max(least, most < 0 ? firsts.size() : Math.min(most, firsts.size()));
        boolean closed = others != null && others.isBoolean() && !others.booleanValue();
        if (size > firsts.size() && closed) {
            throw new InvalidRequestException(
                    at + ".minItems", at + ".minItems is above what may stand.");
        }
        List<String> items = new ArrayList<>();
        for (int i = 0; i < Math.min(size, firsts.size()); i++) {
            items.add(held(firsts.get(i), place + "[" + i + "]"));
        }
        String rest =
                size <= firsts.size()
                        ? ""
                        : others == null ? use("value") : held(others, at + ".items");
        for (int i = firsts.size(); i < size; i++) {
            items.add(rest);
        }
        return add("\"[\" " + String.join(" " + use("comma") + " ", items) + " \"]\"", at);
    }

    private String string(JsonFields fields, String at) {
        int least = count(fields, "minLength", 0, at);
        int most =
                (int) fields.whole("maxLength", at + ".maxLength", 0, Integer.MAX_VALUE).orElse(-1);
        String form = StringFormats.grammar(fields, least, most, at);
        if (form != null) {
            needs(form);
            return add("\"\\\"\" " + form + " \"\\\"\"", at);
        }
        if (least == 0 && most < 0) {
            return use("string");
        }
        requireOrder(least, most, at, "Length");
        return add(
                "\"\\\"\" " + StringFormats.ofLength(use("char"), least, most) + " \"\\\"\"", at);
    }

    private static void requireOrder(int least, int most, String at, String what) {
        if (most >= 0 && least > most) {
            throw new InvalidRequestException(
                    at + ".min" + what, "%s.min%s is above max%s.".formatted(at, what, what));
        }
    }

    private static int count(JsonFields fields, String word, int absent, String at) {
        return (int)
                fields.whole(word, at + "." + word, 0, Limits.MAX_GRAMMAR_REPEATS).orElse(absent);
    }

    private String integer(JsonFields fields, String at) {
        IntegerRange range = IntegerRange.of(fields, at);
        return range == null ? use("integer") : add(range.grammar(), at);
    }

    private static String emptyOr(String rule) {
        return rule.isEmpty() ? "\"\"" : rule;
    }
}
