package coop.sahkar.coordinator.gateway.grammar;

import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.JsonFields;
import coop.sahkar.proto.Limits;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.IdentityHashMap;
import java.util.LinkedHashMap;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.Set;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Converts a JSON schema into a GBNF grammar that generates only valid instances. Objects contain
 * their declared properties, in order, and no others. Keywords that a grammar cannot enforce are
 * rejected by name; annotations are ignored.
 */
public final class SchemaGrammar {
    private static final Set<String> TYPES =
            Set.of("object", "array", "string", "number", "integer", "boolean", "null");

    private final JsonNode rootSchema;
    private final String rootPath;
    private final String prefix;
    private final SequencedMap<String, String> rules = new LinkedHashMap<>();
    private final SequencedMap<String, String> references = new LinkedHashMap<>();

    /** Not undone with an alternative, since nested alternatives would multiply the work. */
    private final IdentityHashMap<JsonNode, Integer> expansions = new IdentityHashMap<>();

    private int depth;
    private final Set<String> expandingRefs = new LinkedHashSet<>();

    private SchemaGrammar(JsonNode rootSchema, String rootPath, String prefix) {
        this.rootSchema = rootSchema;
        this.rootPath = rootPath;
        this.prefix = prefix;
    }

    /** A grammar for any JSON object. */
    public static String anyObject() {
        SchemaGrammar builder = new SchemaGrammar(Json.object(), "", "");
        builder.rules.put("root", builder.useShared("object"));
        return builder.text();
    }

    /**
     * Returns the grammar for a schema.
     *
     * @param path the schema's path in the request, for error messages
     * @throws InvalidRequestException naming the keyword that cannot be enforced
     */
    public static String of(JsonNode schema, String path) {
        return of(schema, path, "");
    }

    /** Returns the grammar with prefixed rule names, so that it can be combined with others. */
    static String of(JsonNode schema, String path, String prefix) {
        SchemaGrammar builder = new SchemaGrammar(schema, path, prefix);
        builder.rules.put("root", "");
        builder.rules.put("root", builder.rule(schema, path));
        String text = builder.text();
        if (text.length() > Limits.MAX_GRAMMAR_CHARS) {
            throw new InvalidRequestException(
                    path, path + " produces too large a grammar; simplify it.");
        }
        return text;
    }

    private String text() {
        StringBuilder text = new StringBuilder();
        rules.forEach((name, body) -> text.append(name).append(" ::= ").append(body).append('\n'));
        return text.toString();
    }

    /** Includes a rule of {@link JsonRules} and its dependencies, and returns its name. */
    private String useShared(String name) {
        String body = JsonRules.body(name);
        if (body != null && rules.putIfAbsent(name, body) == null) {
            useReferencedRules(body);
        }
        return name;
    }

    private void useReferencedRules(String body) {
        String bare = body.replaceAll("\"(\\\\.|[^\"\\\\])*\"|\\[(\\\\.|[^\\]\\\\])*\\]", " ");
        for (String name : bare.split("[^a-z]+", -1)) {
            useShared(name);
        }
    }

    /** Returns the name of a rule with this body. An empty body always reserves a new name. */
    private String addRule(String body, String path) {
        for (Map.Entry<String, String> rule : rules.entrySet()) {
            if (!body.isEmpty() && rule.getValue().equals(body)) {
                return rule.getKey();
            }
        }
        if (rules.size() >= GatewayLimits.MAX_SCHEMA_RULES) {
            throw new InvalidRequestException(
                    rootPath, path + ": the schema has too many parts; simplify it.");
        }
        String name = prefix + "r" + rules.size();
        rules.put(name, body);
        return name;
    }

    /** Builds the rule for a schema and returns its name. */
    private String rule(JsonNode schema, String path) {
        if (depth >= GatewayLimits.MAX_SCHEMA_DEPTH) {
            throw new InvalidRequestException(rootPath, rootPath + " nests too deep; simplify it.");
        }
        depth++;
        String name = buildRule(schema, path);
        depth--;
        return name;
    }

    private String buildRule(JsonNode schema, String path) {
        if (schema.isBoolean() && schema.booleanValue()) {
            return useShared("value");
        }
        if (!(schema instanceof ObjectNode object)) {
            throw new InvalidRequestException(path, path + " must be a schema, an object.");
        }
        SchemaKeywords.check(object, path);
        JsonFields fields = new JsonFields(object);
        if (fields.has("$ref")) {
            return reference(JsonFields.text(object.get("$ref"), path + ".$ref"), path);
        }
        if (object.has("const") || fields.has("enum")) {
            return addRule(enumLiterals(object, types(fields, path), path), path);
        }
        // oneOf is treated as anyOf: in practice its schemas are mutually exclusive.
        for (String keyword : List.of("anyOf", "oneOf", "allOf")) {
            if (fields.has(keyword)) {
                return addRule(alternatives(object.get(keyword), keyword, path), path);
            }
        }
        List<String> types = types(fields, path);
        if (types.isEmpty()) {
            SchemaKeywords.requireNoConstraints(object, path);
            return useShared("value");
        }
        List<String> bodies = new ArrayList<>();
        types.forEach(type -> bodies.add(ofType(type, fields, path)));
        return bodies.size() == 1 ? bodies.getFirst() : addRule(String.join(" | ", bodies), path);
    }

    private String reference(String pointer, String path) {
        String known = references.get(pointer);
        if (known != null) {
            if (expandingRefs.contains(pointer)) {
                throw new InvalidRequestException(
                        path + ".$ref",
                        path + ".$ref is circular with no object or array in between.");
            }
            return known;
        }
        JsonNode target = resolve(pointer, path);
        if (expansions.merge(target, 1, Integer::sum) > GatewayLimits.MAX_REFERENCE_EXPANSIONS) {
            throw new InvalidRequestException(
                    rootPath,
                    path + ": the schema has too many unsupported alternatives; remove them.");
        }
        // Name the rule before building its body, so that schemas can be recursive.
        String name = addRule("", path);
        references.put(pointer, name);
        expandingRefs.add(pointer);
        String body = rule(target, rootPath + pointer.substring(1).replace('/', '.'));
        expandingRefs.remove(pointer);
        rules.put(name, body);
        return name;
    }

    private JsonNode resolve(String pointer, String path) {
        String fieldPath = path + ".$ref";
        if (!pointer.startsWith("#")) {
            throw new InvalidRequestException(
                    fieldPath, fieldPath + " must point into the schema, such as #/$defs/a.");
        }
        JsonNode target = rootSchema;
        for (String step : pointer.substring(1).split("/", -1)) {
            if (!step.isEmpty()) {
                target = target.path(step.replace("~1", "/").replace("~0", "~"));
            }
        }
        if (target.isMissingNode()) {
            throw new InvalidRequestException(fieldPath, fieldPath + " points to nothing.");
        }
        return target;
    }

    private static String enumLiterals(ObjectNode object, List<String> types, String path) {
        List<JsonNode> values = new ArrayList<>();
        if (object.has("const")) {
            values.add(object.get("const"));
        } else if (object.get("enum").isArray()) {
            object.get("enum").forEach(values::add);
        }
        List<String> literals = new ArrayList<>();
        for (JsonNode value : values) {
            if (types.isEmpty()
                    || types.stream().anyMatch(type -> SchemaKeywords.hasType(value, type))) {
                literals.add(JsonRules.literal(value));
            }
        }
        if (literals.isEmpty()) {
            throw new InvalidRequestException(
                    path + ".enum", path + ".enum must list at least one value of the type.");
        }
        return String.join(" | ", literals);
    }

    private String alternatives(JsonNode schemas, String keyword, String path) {
        String fieldPath = path + "." + keyword;
        if (!schemas.isArray() || schemas.isEmpty()) {
            throw new InvalidRequestException(
                    fieldPath, fieldPath + " must list at least one schema.");
        }
        if (keyword.equals("allOf") && schemas.size() > 1) {
            throw new InvalidRequestException(
                    fieldPath, fieldPath + " with several schemas is not supported; write one.");
        }
        List<String> names = new ArrayList<>();
        InvalidRequestException firstError = null;
        for (int i = 0; i < schemas.size(); i++) {
            if (!schemas.get(i).isContainer() && !schemas.get(i).isBoolean()) {
                rule(
                        schemas.get(i),
                        fieldPath + "[" + i + "]"); // throws the error for an invalid schema
            }
            try {
                names.add(ruleOrRollBack(schemas.get(i), fieldPath + "[" + i + "]"));
            } catch (InvalidRequestException unsupported) {
                firstError = firstError == null ? unsupported : firstError;
            }
        }
        if (names.isEmpty() && firstError != null) {
            throw firstError;
        }
        return String.join(" | ", names);
    }

    /** Builds the rule for one alternative, and undoes all changes if it is unsupported. */
    private String ruleOrRollBack(JsonNode schema, String path) {
        int rulesBefore = rules.size();
        int referencesBefore = references.size();
        Set<String> expandingBefore = new LinkedHashSet<>(expandingRefs);
        int depthBefore = depth;
        try {
            return rule(schema, path);
        } catch (InvalidRequestException unsupported) {
            truncate(rules, rulesBefore);
            truncate(references, referencesBefore);
            expandingRefs.clear();
            expandingRefs.addAll(expandingBefore);
            depth = depthBefore;
            throw unsupported;
        }
    }

    private static void truncate(SequencedMap<String, String> map, int size) {
        while (map.size() > size) {
            map.pollLastEntry();
        }
    }

    private static List<String> types(JsonFields fields, String path) {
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
            node.forEach(item -> types.add(item.isString() ? item.stringValue() : ""));
        } else {
            types.add(node.isString() ? node.stringValue() : "");
        }
        if (types.isEmpty() || !TYPES.containsAll(types)) {
            throw new InvalidRequestException(path + ".type", path + ".type must name JSON types.");
        }
        return types;
    }

    private String ofType(String type, JsonFields fields, String path) {
        return switch (type) {
            case "object" -> object(SchemaKeywords.normalizeMap(fields, path), path);
            case "array" -> array(fields, path);
            case "string" -> string(fields, path);
            case "integer" -> integer(fields, path);
            case "number" -> {
                NumberRange range = NumberRange.of(fields, path);
                yield range == null ? useShared(type) : addRule(range.grammar(), path);
            }
            default -> useShared(type);
        };
    }

    private String object(JsonFields fields, String path) {
        JsonNode additional = fields.get("additionalProperties");
        if (additional != null && !additional.isBoolean() && !additional.isObject()) {
            throw new InvalidRequestException(
                    path + ".additionalProperties",
                    path + ".additionalProperties must be true, false or a schema.");
        }
        ObjectNode properties = declaredProperties(fields, additional, path);
        Set<String> required = required(fields.get("required"), properties, path);
        if (properties.isEmpty()) {
            if (additional != null && additional.isBoolean() && !additional.booleanValue()) {
                return addRule("\"{}\"", path);
            }
            String value =
                    additional == null || additional.isBoolean()
                            ? useShared("value")
                            : nestedRule(additional, path + ".additionalProperties");
            return addRule("\"{\" (" + pairs(keyRule(fields, path), value) + ")? \"}\"", path);
        }
        String rest = "";
        String first = "";
        for (Map.Entry<String, JsonNode> property :
                new ArrayList<>(properties.properties()).reversed()) {
            String fieldPath = path + ".properties." + property.getKey();
            String pair =
                    JsonRules.literal(Json.stringNode(property.getKey()))
                            + " "
                            + useShared("colon")
                            + " "
                            + nestedRule(property.getValue(), fieldPath);
            boolean isRequired = required.contains(property.getKey());
            first = isRequired ? pair + " " + rest : pair + " " + rest + " | " + emptyOr(first);
            first = addRule(first, fieldPath);
            String commaPair = useShared("comma") + " " + pair;
            rest =
                    addRule(
                            (isRequired ? commaPair : "(" + commaPair + ")?") + " " + rest,
                            fieldPath);
        }
        return addRule("\"{\" " + first + " \"}\"", path);
    }

    /**
     * Returns the named properties, including map keys listed in {@code propertyNames} or {@code
     * required}.
     */
    private ObjectNode declaredProperties(
            JsonFields fields, @Nullable JsonNode additional, String path) {
        ObjectNode declared = Json.object();
        JsonFields properties = fields.nested("properties");
        if (properties != null) {
            declared.setAll(properties.object());
        }
        if (additional != null && additional.isObject()) {
            JsonFields names = propertyNamesSchema(fields, path);
            for (JsonNode list :
                    Arrays.asList(
                            names == null ? null : names.get("enum"), fields.get("required"))) {
                for (JsonNode name : list == null ? List.<JsonNode>of() : list.values()) {
                    declared.putIfAbsent(
                            JsonFields.text(name, path + ".propertyNames"), additional);
                }
            }
        }
        return declared;
    }

    private @Nullable JsonFields propertyNamesSchema(JsonFields fields, String path) {
        JsonFields names = fields.nested("propertyNames");
        return names != null
                        && names.has("$ref")
                        && resolve(names.text("$ref", ""), path) instanceof ObjectNode resolved
                ? new JsonFields(resolved)
                : names;
    }

    /** Returns the rule for the names of additional properties. */
    private String keyRule(JsonFields fields, String path) {
        JsonFields names = propertyNamesSchema(fields, path);
        if (names == null) {
            return useShared("string");
        }
        String fieldPath = path + ".propertyNames";
        SchemaKeywords.check(names.object(), fieldPath);
        if (!names.text("type", "string").equals("string")) {
            throw new InvalidRequestException(fieldPath, fieldPath + " must allow strings.");
        }
        return string(names, fieldPath);
    }

    /**
     * Builds the rule for an object member or array item, where recursive references are allowed.
     */
    private String nestedRule(JsonNode schema, String path) {
        Set<String> outside = new LinkedHashSet<>(expandingRefs);
        expandingRefs.clear();
        String name = rule(schema, path);
        expandingRefs.addAll(outside);
        return name;
    }

    private String pairs(String key, String value) {
        String pair = key + " " + useShared("colon") + " " + value;
        return pair + " (" + useShared("comma") + " " + pair + ")*";
    }

    private static Set<String> required(
            @Nullable JsonNode names, ObjectNode properties, String path) {
        Set<String> required = new LinkedHashSet<>();
        String fieldPath = path + ".required";
        if (names != null && !names.isArray()) {
            throw new InvalidRequestException(fieldPath, fieldPath + " must be an array of names.");
        }
        for (JsonNode name : names == null ? List.<JsonNode>of() : names.values()) {
            String text = JsonFields.text(name, fieldPath);
            if (!properties.has(text)) {
                throw new InvalidRequestException(
                        fieldPath,
                        fieldPath + " names a property that is not declared in properties.");
            }
            required.add(text);
        }
        return required;
    }

    private String array(JsonFields fields, String path) {
        JsonNode items = fields.get("items");
        int min = count(fields, "minItems", 0, path);
        int max = count(fields, "maxItems", -1, path);
        if (fields.has("prefixItems")) {
            return tuple(fields.get("prefixItems"), items, min, max, path);
        }
        if (items != null && items.isArray()) { // the tuple syntax before JSON Schema 2020-12
            return tuple(items, fields.get("additionalItems"), min, max, path);
        }
        String item = items == null ? useShared("value") : nestedRule(items, path + ".items");
        if (max == 0) {
            return addRule("\"[]\"", path);
        }
        requireOrder(min, max, path, "Items");
        String nextItem = useShared("comma") + " " + item;
        String times = "{" + Math.max(0, min - 1) + "," + (max < 0 ? "" : max - 1) + "}";
        String body = item + " (" + nextItem + ")" + times;
        return addRule("\"[\" " + (min == 0 ? "(" + body + ")?" : body) + " \"]\"", path);
    }

    /**
     * Builds a tuple; items beyond the prefix are generated only as far as {@code minItems}
     * requires.
     */
    private String tuple(
            @Nullable JsonNode prefixItems,
            @Nullable JsonNode additionalItems,
            int min,
            int max,
            String path) {
        String fieldPath = path + ".prefixItems";
        if (prefixItems == null || !prefixItems.isArray() || prefixItems.isEmpty()) {
            throw new InvalidRequestException(
                    fieldPath, fieldPath + " must list at least one schema.");
        }
        requireOrder(min, max, path, "Items");
        int size = Math.max(min, max < 0 ? prefixItems.size() : Math.min(max, prefixItems.size()));
        boolean closed =
                additionalItems != null
                        && additionalItems.isBoolean()
                        && !additionalItems.booleanValue();
        if (size > prefixItems.size() && closed) {
            throw new InvalidRequestException(
                    path + ".minItems", path + ".minItems exceeds the number of allowed items.");
        }
        List<String> items = new ArrayList<>();
        for (int i = 0; i < Math.min(size, prefixItems.size()); i++) {
            items.add(nestedRule(prefixItems.get(i), fieldPath + "[" + i + "]"));
        }
        String rest =
                size <= prefixItems.size()
                        ? ""
                        : additionalItems == null
                                ? useShared("value")
                                : nestedRule(additionalItems, path + ".items");
        for (int i = prefixItems.size(); i < size; i++) {
            items.add(rest);
        }
        return addRule(
                "\"[\" " + String.join(" " + useShared("comma") + " ", items) + " \"]\"", path);
    }

    private String string(JsonFields fields, String path) {
        int min = count(fields, "minLength", 0, path);
        int max =
                (int)
                        fields.integer("maxLength", path + ".maxLength", 0, Integer.MAX_VALUE)
                                .orElse(-1);
        String formatGrammar = StringFormats.grammar(fields, min, max, path);
        if (formatGrammar != null) {
            useReferencedRules(formatGrammar);
            return addRule("\"\\\"\" " + formatGrammar + " \"\\\"\"", path);
        }
        if (min == 0 && max < 0) {
            return useShared("string");
        }
        requireOrder(min, max, path, "Length");
        return addRule(
                "\"\\\"\" " + StringFormats.repeat(useShared("char"), min, max) + " \"\\\"\"",
                path);
    }

    private static void requireOrder(int min, int max, String path, String suffix) {
        if (max >= 0 && min > max) {
            throw new InvalidRequestException(
                    path + ".min" + suffix,
                    "%s.min%s is above max%s.".formatted(path, suffix, suffix));
        }
    }

    private static int count(JsonFields fields, String keyword, int defaultValue, String path) {
        return (int)
                fields.integer(keyword, path + "." + keyword, 0, Limits.MAX_GRAMMAR_REPEATS)
                        .orElse(defaultValue);
    }

    private String integer(JsonFields fields, String path) {
        IntegerRange range = IntegerRange.of(fields, path);
        return range == null ? useShared("integer") : addRule(range.grammar(), path);
    }

    private static String emptyOr(String rule) {
        return rule.isEmpty() ? "\"\"" : rule;
    }
}
