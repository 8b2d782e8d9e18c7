package coop.sahkar.client;

import static coop.sahkar.client.ScalarSchemas.ofType;

import com.fasterxml.jackson.annotation.JsonFormat;
import com.fasterxml.jackson.annotation.JsonTypeInfo;
import com.fasterxml.jackson.annotation.Nulls;
import java.io.Serializable;
import java.lang.reflect.Modifier;
import java.time.ZonedDateTime;
import java.time.format.DateTimeFormatter;
import java.time.temporal.TemporalAccessor;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Calendar;
import java.util.Collection;
import java.util.Date;
import java.util.Deque;
import java.util.EnumSet;
import java.util.HashSet;
import java.util.Hashtable;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.PriorityQueue;
import java.util.Set;
import java.util.SortedMap;
import java.util.SortedSet;
import java.util.concurrent.BlockingQueue;
import java.util.concurrent.ConcurrentMap;
import java.util.function.Supplier;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import tools.jackson.core.JacksonException;
import tools.jackson.core.JsonParser;
import tools.jackson.databind.AnnotationIntrospector;
import tools.jackson.databind.BeanDescription;
import tools.jackson.databind.BeanProperty;
import tools.jackson.databind.DeserializationConfig;
import tools.jackson.databind.DeserializationContext;
import tools.jackson.databind.JavaType;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.PropertyMetadata;
import tools.jackson.databind.ValueDeserializer;
import tools.jackson.databind.deser.CreatorProperty;
import tools.jackson.databind.deser.SettableBeanProperty;
import tools.jackson.databind.deser.ValueInstantiator;
import tools.jackson.databind.deser.bean.BeanDeserializerBase;
import tools.jackson.databind.introspect.AnnotatedClass;
import tools.jackson.databind.introspect.AnnotatedField;
import tools.jackson.databind.introspect.AnnotatedMember;
import tools.jackson.databind.introspect.BeanPropertyDefinition;
import tools.jackson.databind.json.JsonMapper;
import tools.jackson.databind.jsontype.NamedType;
import tools.jackson.databind.jsontype.TypeDeserializer;
import tools.jackson.databind.node.ObjectNode;
import tools.jackson.databind.type.TypeFactory;
import tools.jackson.databind.util.NameTransformer;

/**
 * Derives a JSON schema from the deserializers that a mapper builds for a type. The schema follows
 * OpenAI's strict mode unless the type has a map or an {@code Object}: every property is required,
 * and an optional one may be null.
 */
final class TypeSchema {
    /** The only property of a polymorphic root, since the APIs require an object there. */
    static final String WRAPPER = "value";

    /** Stops a type that contains itself without an object in between. */
    private static final int MAX_DEPTH = 64;

    /** Later ranges are shared, which keeps a schema with many numbers short. */
    private static final int MAX_INLINE_RANGES = 3;

    /** The discriminator of a subtype. */
    private record Tag(String property, String id) {}

    private final JsonMapper mapper;
    private final DeserializationContext context;
    private final DeserializationConfig config;
    private final AnnotationIntrospector annotations;
    private final BeanIntrospector introspector;
    private final SchemaDefinitions definitions = new SchemaDefinitions();

    /** The components that lead to the current type. A failure leaves them for its message. */
    private final Deque<String> path = new ArrayDeque<>();

    /** The objects that cannot exist without the current value. */
    private Set<JavaType> enclosing = new HashSet<>();

    /** The types whose failure is being traced. The search does not enter them again. */
    private final Set<JavaType> failed = new HashSet<>();

    /** The {@code @Nullable} annotations inside the current type. */
    private Nullness nullness = Nullness.NONE;

    private int depth;
    private int ranges;

    private TypeSchema(JsonMapper mapper) {
        this.mapper = mapper;
        this.context = mapper._deserializationContext();
        this.config = context.getConfig();
        this.annotations = config.getAnnotationIntrospector();
        this.introspector = new BeanIntrospector(context);
    }

    /**
     * Returns a type's schema.
     *
     * @throws IllegalArgumentException naming the component that is not supported
     */
    static ObjectNode of(JsonMapper mapper, Class<?> type) {
        TypeSchema builder = new TypeSchema(mapper);
        builder.path.add(type.getSimpleName());
        ObjectNode schema;
        try {
            schema = builder.root(mapper.constructType(type));
        } catch (StackOverflowError endless) {
            throw new IllegalArgumentException(
                    type.getName() + " nests its type arguments without end", endless);
        } catch (JacksonException | IllegalArgumentException e) {
            throw new IllegalArgumentException(
                    "Cannot derive a JSON schema for %s: %s."
                            .formatted(
                                    String.join(".", builder.path),
                                    e instanceof JacksonException jackson
                                            ? jackson.getOriginalMessage()
                                            : e.getMessage()),
                    e);
        }
        if (!schema.path("type").asString("").equals("object")) {
            throw new IllegalArgumentException(
                    type.getName() + " is not a JSON object; wrap it in a record");
        }
        schema.withObjectProperty("properties");
        return schema;
    }

    /** Returns whether a model's JSON holds a polymorphic value in {@link #WRAPPER}. */
    static boolean isWrapped(JsonMapper mapper, Class<?> type, JsonNode json) {
        return json.size() == 1
                && json.path(WRAPPER).isContainer()
                && mapper._deserializationContext().findTypeDeserializer(mapper.constructType(type))
                        != null;
    }

    static boolean isJdk(Class<?> type) {
        return type.getName().startsWith("java.");
    }

    private ObjectNode root(JavaType type) {
        ObjectNode value = schema(type, null, Nullness.NONE);
        if (!value.has("type") && acceptsAnyJson(type)) {
            return value.put("type", "object")
                    .set("additionalProperties", mapper.createObjectNode());
        }
        TypeDeserializer typing = context.findTypeDeserializer(type);
        boolean wrap =
                typing != null && (type.isAbstract() || value.has("anyOf") || !hasTag(typing));
        return definitions.resolve(wrap ? closedObject(Map.of(WRAPPER, value)) : value);
    }

    /** Returns the schema of a property's value, or of a value inside that one. */
    private ObjectNode schema(JavaType type, @Nullable BeanProperty property, Nullness marks) {
        if (++depth > MAX_DEPTH) {
            throw unsupported(type, "nests too deep");
        }
        Nullness outer = nullness;
        nullness = marks.inner();
        boolean nullable =
                marks.isNullable()
                        && !type.isPrimitive()
                        && !type.isReferenceType()
                        && !refusesNull(type, property);
        ObjectNode schema =
                nullable ? nullable(optional(() -> value(type, property))) : value(type, property);
        nullness = outer;
        depth--;
        return schema;
    }

    private static boolean refusesNull(JavaType type, @Nullable BeanProperty property) {
        if (property == null) {
            return false;
        }
        PropertyMetadata metadata = property.getMetadata();
        return Nulls.FAIL
                == (property.getType().equals(type)
                        ? metadata.getValueNulls()
                        : metadata.getContentNulls());
    }

    private ObjectNode value(JavaType type, @Nullable BeanProperty property) {
        Optional<JavaType> converted = converterInput(type, property);
        if (converted.isPresent()) {
            return schema(converted.get(), null, Nullness.NONE);
        }
        TypeDeserializer typing =
                property instanceof SettableBeanProperty settable && property.getType().equals(type)
                        ? settable.getValueTypeDeserializer()
                        : (TypeDeserializer) type.getTypeHandler();
        typing = typing == null ? context.findTypeDeserializer(type) : typing;
        return typing == null ? concrete(type, property) : union(type, property, typing);
    }

    /** Returns the other type that a converter of the property or of the class reads. */
    private Optional<JavaType> converterInput(JavaType type, @Nullable BeanProperty property) {
        TypeFactory types = mapper.getTypeFactory();
        return Optional.ofNullable(property)
                .flatMap(owner ->
                        ApplicationAnnotations.converterInput(
                                types,
                                owner.getMember(),
                                owner.getType().equals(type) ? "converter" : "contentConverter"))
                .or(() ->
                        ApplicationAnnotations.converterInput(types, classInfo(type), "converter"))
                .filter(input -> !input.equals(type));
    }

    /** Returns whether nothing tells which JSON a type's deserializer reads. */
    private boolean acceptsAnyJson(JavaType type) {
        return ApplicationAnnotations.isTree(type.getRawClass())
                || (type.isAbstract() && isCustom(type, null));
    }

    private ObjectNode concrete(JavaType type, @Nullable BeanProperty property) {
        Class<?> raw = type.getRawClass();
        ObjectNode scalar = scalar(type, property);
        if (type.isReferenceType()) {
            ObjectNode value =
                    scalar != null
                            ? scalar
                            : optional(() ->
                                    schema(
                                            type.getReferencedType(),
                                            property,
                                            nullness.content(type).inner()));
            return refusesNull(type, property) ? value : nullable(value);
        }
        if (scalar != null) {
            return scalar;
        }
        if (type.isJavaLangObject() || raw == Serializable.class || failed.contains(type)) {
            return mapper.createObjectNode();
        }
        if (raw == Iterable.class) {
            return concrete(
                    mapper.getTypeFactory()
                            .constructCollectionType(List.class, type.containedTypeOrUnknown(0)),
                    property);
        }
        if (type.isContainerType()) {
            return optional(() -> container(type, property));
        }
        if (ApplicationAnnotations.isTree(raw)) {
            return tree(type);
        }
        if (!isJdk(raw) && isCustom(type, property)) {
            return declared(type);
        }
        if (ApplicationJackson.isJackson(raw)) {
            throw unsupported(type, "is not supported; use a JsonNode");
        }
        if (!isJdk(raw) && deserializer(type, property) instanceof BeanDeserializerBase bean) {
            return bean(bean, null);
        }
        throw unsupported(
                type,
                type.isAbstract() && !isJdk(raw)
                        ? "is abstract; seal it, or add @JsonTypeInfo and @JsonSubTypes"
                        : "is not supported; use a String or a record");
    }

    private ObjectNode tree(JavaType type) {
        return switch (type.getRawClass().getSimpleName()) {
            case "JsonNode", "TreeNode" -> mapper.createObjectNode();
            case "ObjectNode" ->
                    ofType("object").set("additionalProperties", mapper.createObjectNode());
            case "ArrayNode" -> ofType("array").set("items", mapper.createObjectNode());
            default ->
                    throw unsupported(
                            type,
                            "is not supported; use a JsonNode, an ObjectNode or an ArrayNode");
        };
    }

    /** Returns whether the application's code parses a type, or the property that has it. */
    private boolean isCustom(JavaType type, @Nullable BeanProperty property) {
        ValueDeserializer<?> deserializer =
                property instanceof SettableBeanProperty settable
                        ? settable.getValueDeserializer()
                        : null;
        return deserializer instanceof ApplicationDeserializer
                || annotations.findDeserializer(config, classInfo(type)) != null;
    }

    /**
     * Returns the schema of a class that the application's code parses. That code is assumed to
     * read the class's {@code @JsonValue}, or else its fields.
     */
    private ObjectNode declared(JavaType type) {
        BeanDescription bean = context.introspectBeanDescription(type);
        AnnotatedMember jsonValue = bean.findJsonValueAccessor();
        if (jsonValue != null) {
            return described(type, schema(jsonValue.getType(), null, Nullness.NONE));
        }
        if (type.isAbstract()) {
            if (ApplicationAnnotations.hasTypeResolver(bean.getClassInfo())) {
                throw unsupported(type, "resolves its subtypes in code; use @JsonSubTypes");
            }
            return described(type, mapper.createObjectNode());
        }
        return fieldsObject(type, null);
    }

    private ObjectNode fieldsObject(JavaType type, @Nullable Tag tag) {
        return definition(
                type,
                List.of(type, Objects.toString(tag), nullness),
                () ->
                        described(
                                type,
                                closedObject(
                                        fields(context.introspectBeanDescription(type), tag))));
    }

    private Map<String, ObjectNode> fields(BeanDescription bean, @Nullable Tag tag) {
        Map<String, ObjectNode> schemas = new LinkedHashMap<>();
        if (tag != null) {
            schemas.put(tag.property(), ScalarSchemas.oneOf(Stream.of(tag.id())));
        }
        for (AnnotatedField field : bean.getClassInfo().fields()) {
            if (!field.isTransient()
                    && !Modifier.isStatic(field.getModifiers())
                    && !annotations.hasIgnoreMarker(config, field)) {
                String name = BeanIntrospector.jsonName(bean, field.getName());
                path.addLast(name);
                ObjectNode schema =
                        schema(field.getType(), null, nullness.member(bean, field, name));
                describe(schema, annotations.findPropertyDescription(config, field));
                schemas.putIfAbsent(name, schema);
                path.removeLast();
            }
        }
        return schemas;
    }

    /** Returns the schema of an enum or a value type; null for any other type. */
    private @Nullable ObjectNode scalar(JavaType type, @Nullable BeanProperty property) {
        Class<?> raw = type.getRawClass();
        ObjectNode plain =
                type.isEnumType()
                        ? described(type, EnumSchemas.of(mapper, raw, false))
                        : ScalarSchemas.of(raw);
        if (plain == null) {
            return null;
        }
        boolean shared =
                plain.has("enum") || (plain.has("maximum") && ++ranges > MAX_INLINE_RANGES);
        return shared ? definitions.use(plain, raw, () -> plain) : formatted(type, property, plain);
    }

    /** Jackson builds nested deserializers eagerly, so a failure is traced to its component. */
    private ValueDeserializer<?> deserializer(JavaType type, @Nullable BeanProperty property) {
        try {
            return introspector.deserializer(type, property);
        } catch (JacksonException | IllegalArgumentException e) {
            failed.add(type);
            for (BeanPropertyDefinition component :
                    context.introspectBeanDescription(type).findProperties()) {
                if (component.couldDeserialize()) {
                    path.addLast(component.getName());
                    schema(component.getPrimaryType(), null, Nullness.NONE);
                    path.removeLast();
                }
            }
            throw e;
        }
    }

    /** Builds the schema of a value that may be absent, and so ends a recursion. */
    private ObjectNode optional(Supplier<ObjectNode> schema) {
        Set<JavaType> outer = enclosing;
        enclosing = new HashSet<>();
        ObjectNode built = schema.get();
        enclosing = outer;
        return built;
    }

    private ObjectNode nullable(ObjectNode schema) {
        if (schema.path("type").isString()) {
            return schema.set("type", mapper.createArrayNode().add(schema.get("type")).add("null"));
        }
        return anyOf(List.of(schema, ofType("null")));
    }

    private ObjectNode anyOf(List<ObjectNode> alternatives) {
        return mapper.createObjectNode()
                .set("anyOf", mapper.createArrayNode().addAll(alternatives));
    }

    /** Applies the pattern of {@code @JsonFormat} to a date or time. */
    private ObjectNode formatted(JavaType type, @Nullable BeanProperty property, ObjectNode plain) {
        JsonFormat.Value format =
                property == null ? null : property.findPropertyFormat(config, type.getRawClass());
        boolean temporal =
                Stream.of(TemporalAccessor.class, Date.class, Calendar.class)
                        .anyMatch(type::isTypeOrSubTypeOf);
        if (format == null || !format.hasPattern() || !temporal) {
            return plain;
        }
        String regex = DatePattern.regex(format.getPattern());
        String example =
                DateTimeFormatter.ofPattern(format.getPattern(), Locale.ROOT)
                        .format(ZonedDateTime.parse("2025-12-31T18:30:00Z"));
        if (!accepts(type, property, example)) {
            throw unsupported(
                    type, "cannot be parsed with the @JsonFormat pattern " + format.getPattern());
        }
        return ScalarSchemas.matching(regex, example);
    }

    private boolean accepts(JavaType type, @Nullable BeanProperty property, String text) {
        try (JsonParser parser = mapper.treeAsTokens(mapper.stringNode(text))) {
            parser.nextToken();
            context.findContextualValueDeserializer(type, property).deserialize(parser, context);
            return true;
        } catch (JacksonException e) {
            return false;
        }
    }

    private ObjectNode container(JavaType type, @Nullable BeanProperty property) {
        ObjectNode schema =
                type.isMapLikeType()
                        ? MapSchemas.of(mapper, type.getKeyType(), () -> content(type, property))
                        : ofType("array").set("items", content(type, property));
        if (isCustom(type, property)) {
            return schema;
        }
        if (context.findContextualValueDeserializer(type, property)
                instanceof ValueInstantiator.Gettable gettable) {
            ValueInstantiator creator = gettable.getValueInstantiator();
            if (creator != null && !creator.canInstantiate() && !type.isArrayType()) {
                throw unsupported(type, "has no constructor without parameters");
            }
        } else if (!isJdk(type.getRawClass()) && !type.isArrayType()) {
            throw unsupported(type, "cannot be created; use List, Set or Map");
        }
        JavaType element = type.isMapLikeType() ? type.getKeyType() : type.getContentType();
        if (Stream.of(SortedSet.class, SortedMap.class, PriorityQueue.class)
                        .anyMatch(type::isTypeOrSubTypeOf)
                && !element.isTypeOrSubTypeOf(Comparable.class)
                && !(type.isMapLikeType() && element.isJavaLangObject())) {
            throw unsupported(type, "is sorted, but its elements are not Comparable");
        }
        return schema;
    }

    private ObjectNode content(JavaType container, @Nullable BeanProperty property) {
        Nullness marks = nullness.content(container);
        ObjectNode schema = schema(container.getContentType(), property, marks);
        boolean holdsNull =
                Stream.of(
                                ArrayDeque.class,
                                BlockingQueue.class,
                                ConcurrentMap.class,
                                Hashtable.class)
                        .noneMatch(container::isTypeOrSubTypeOf);
        if (marks.isNullable()
                && (!holdsNull
                        || Stream.of(SortedSet.class, PriorityQueue.class, EnumSet.class)
                                .anyMatch(container::isTypeOrSubTypeOf))) {
            throw unsupported(container, "cannot hold null; remove @Nullable, or use a List");
        }
        if (!holdsNull
                && container.getContentType().isJavaLangObject()
                && container.getContentType().getTypeHandler() == null) {
            Stream.of("object", "array", "string", "number", "boolean")
                    .forEach(schema.putArray("type")::add);
        }
        return schema;
    }

    private ObjectNode bean(BeanDeserializerBase bean, @Nullable Tag tag) {
        JavaType type = bean.getValueType();
        ValueInstantiator creator = bean.getValueInstantiator();
        JavaType delegate = introspector.delegate(creator);
        if (delegate != null && tag == null) {
            return described(type, schema(delegate, null, Nullness.NONE));
        }
        if (delegate != null) {
            throw unsupported(type, "is a subtype, so it must be a JSON object");
        }
        if (!creator.canCreateFromObjectWith() && !creator.canCreateUsingDefault()) {
            throw unsupported(
                    type,
                    "has no usable constructor; make it a record or a static class with a @JsonCreator");
        }
        if (bean.getClass().getSimpleName().contains("AsArray")) {
            throw unsupported(type, "has @JsonFormat(shape = ARRAY), which is not supported");
        }
        List<String> names =
                introspector.properties(bean).stream().map(BeanProperty::getName).toList();
        if (context.findNonContextualValueDeserializer(type) instanceof BeanDeserializerBase plain
                && introspector.properties(plain).stream()
                        .anyMatch(each ->
                                each instanceof CreatorProperty
                                        && !names.contains(each.getName()))) {
            throw unsupported(
                    type,
                    "needs a parameter that @JsonIgnoreProperties removes; annotate the class instead");
        }
        return definition(
                type,
                List.of(type, names, Objects.toString(tag), nullness),
                () -> object(bean, tag));
    }

    /** Returns an object's schema, which is nullable where the object must contain itself. */
    private ObjectNode definition(JavaType type, Object key, Supplier<ObjectNode> body) {
        boolean endless = !enclosing.add(type);
        ObjectNode schema = definitions.use(key, type.getRawClass(), body);
        if (endless) {
            return nullable(schema);
        }
        enclosing.remove(type);
        return schema;
    }

    private ObjectNode object(BeanDeserializerBase bean, @Nullable Tag tag) {
        Map<String, ObjectNode> properties = new LinkedHashMap<>();
        if (tag != null) {
            for (SettableBeanProperty property : introspector.properties(bean)) {
                if (property.getName().equals(tag.property())
                        && !accepts(property.getType(), property, tag.id())) {
                    throw unsupported(
                            bean.getValueType(), "cannot hold its type name in " + tag.property());
                }
            }
            properties.put(tag.property(), ScalarSchemas.oneOf(Stream.of(tag.id())));
        }
        addProperties(bean, NameTransformer.NOP, properties);
        return described(introspector.introspect(bean).getType(), closedObject(properties));
    }

    private ObjectNode described(JavaType type, ObjectNode schema) {
        describe(schema, annotations.findClassDescription(config, classInfo(type)));
        return schema;
    }

    private void addProperties(
            BeanDeserializerBase bean, NameTransformer naming, Map<String, ObjectNode> schemas) {
        BeanDescription description = introspector.introspect(bean);
        for (SettableBeanProperty property : introspector.properties(bean)) {
            path.addLast(property.getName());
            String name = naming.transform(property.getName());
            if (!schemas.containsKey(name)) { // unless it is the discriminator
                ObjectNode schema =
                        schema(
                                property.getType(),
                                property,
                                nullness.property(description, property));
                String own = property.getMetadata().getDescription();
                describe(
                        schema,
                        own != null
                                ? own
                                : BeanIntrospector.descriptionOf(description, property.getName()));
                schemas.put(name, schema);
            }
            path.removeLast();
        }
        for (BeanPropertyDefinition property : description.findProperties()) {
            AnnotatedMember member = property.getPrimaryMember();
            NameTransformer inner =
                    member == null
                            ? null
                            : annotations.findUnwrappingNameTransformer(config, member);
            if (inner != null) {
                if (!(context.findNonContextualValueDeserializer(property.getPrimaryType())
                        instanceof BeanDeserializerBase unwrapped)) {
                    throw unsupported(property.getPrimaryType(), "cannot be @JsonUnwrapped");
                }
                addProperties(
                        unwrapped, NameTransformer.chainedTransformer(naming, inner), schemas);
            }
        }
    }

    private static ObjectNode closedObject(Map<String, ObjectNode> properties) {
        ObjectNode schema = ofType("object");
        schema.putObject("properties").setAll(properties);
        properties.keySet().forEach(schema.putArray("required")::add);
        return schema.put("additionalProperties", false);
    }

    /** Adds a description in front of the one that a schema may have. */
    static void describe(ObjectNode schema, @Nullable String description) {
        if (description != null && !description.isEmpty()) {
            JsonNode existing = schema.get("description");
            schema.put(
                    "description",
                    existing == null
                            ? description
                            : description + " (" + existing.asString() + ")");
        }
    }

    private ObjectNode union(
            JavaType base, @Nullable BeanProperty property, TypeDeserializer typing) {
        Collection<NamedType> subtypes =
                property == null
                        ? config.getSubtypeResolver()
                                .collectAndResolveSubtypesByTypeId(config, classInfo(base))
                        : config.getSubtypeResolver()
                                .collectAndResolveSubtypesByTypeId(
                                        config, property.getMember(), base);
        Map<String, Supplier<ObjectNode>> byId = new LinkedHashMap<>();
        List<BeanDeserializerBase> beans = new ArrayList<>();
        for (NamedType named : subtypes) {
            Class<?> raw = named.getType();
            // The subtypes of an abstract sealed class are in the list too.
            boolean group =
                    mapper.constructType(raw).isAbstract()
                            && !raw.isEnum()
                            && (raw.isSealed()
                                    || base.hasRawClass(raw)
                                    || annotations.findSubtypes(
                                                    config, classInfo(mapper.constructType(raw)))
                                            != null);
            if (base.isTypeOrSuperTypeOf(raw) && !isJdk(raw) && !group) {
                JavaType subtype = context.constructSpecializedType(base, raw);
                if (failed.contains(subtype)) {
                    return mapper.createObjectNode();
                }
                String id = id(named, typing);
                if (byId.put(id, subtype(subtype, id, typing, beans)) != null) {
                    throw unsupported(
                            base,
                            "has two subtypes named " + id + "; rename one with @JsonTypeName");
                }
            }
        }
        if (byId.isEmpty()) {
            throw unsupported(base, "has no subtypes; seal it, or add @JsonSubTypes");
        }
        List<ObjectNode> alternatives = new ArrayList<>();
        byId.values().forEach(alternative -> alternatives.add(optional(alternative)));
        return alternatives.size() == 1 ? alternatives.get(0) : anyOf(alternatives);
    }

    /** Adds a subtype's deserializer to the list. Its schema can be built once that is complete. */
    private Supplier<ObjectNode> subtype(
            JavaType type, String id, TypeDeserializer typing, List<BeanDeserializerBase> all) {
        if (hasTag(typing) && !type.isEnumType() && isCustom(type, null)) {
            return () -> fieldsObject(type, new Tag(typing.getPropertyName(), id));
        }
        if (!(deserializer(type, null) instanceof BeanDeserializerBase bean)) {
            throw unsupported(type, "is a subtype, so it must be a record or a concrete class");
        }
        all.add(bean);
        return () -> alternative(id, bean, typing, all);
    }

    private String id(NamedType subtype, TypeDeserializer typing) {
        JsonTypeInfo.Id mechanism = typing.getTypeIdResolver().getMechanism();
        boolean byName =
                mechanism == JsonTypeInfo.Id.NAME || mechanism == JsonTypeInfo.Id.SIMPLE_NAME;
        return byName && subtype.hasName()
                ? subtype.getName()
                : typing.getTypeIdResolver().idFromValueAndType(context, null, subtype.getType());
    }

    private static boolean hasTag(TypeDeserializer typing) {
        return typing.getTypeInclusion() == JsonTypeInfo.As.PROPERTY
                || typing.getTypeInclusion() == JsonTypeInfo.As.EXISTING_PROPERTY;
    }

    private ObjectNode alternative(
            String id,
            BeanDeserializerBase bean,
            TypeDeserializer typing,
            Collection<BeanDeserializerBase> all) {
        JsonTypeInfo.As inclusion = typing.getTypeInclusion();
        if (hasTag(typing)) {
            return bean(bean, new Tag(typing.getPropertyName(), id));
        }
        if (inclusion == JsonTypeInfo.As.WRAPPER_OBJECT) {
            return closedObject(Map.of(id, bean(bean, null)));
        }
        if (inclusion == JsonTypeInfo.As.WRAPPER_ARRAY) {
            ObjectNode pair = ofType("array").put("minItems", 2).put("maxItems", 2);
            pair.putArray("prefixItems")
                    .add(ScalarSchemas.oneOf(Stream.of(id)))
                    .add(bean(bean, null));
            return pair;
        }
        if (inclusion == JsonTypeInfo.As.EXTERNAL_PROPERTY) {
            throw unsupported(
                    bean.getValueType(),
                    "has @JsonTypeInfo(include = EXTERNAL_PROPERTY), which is not supported");
        }
        for (BeanDeserializerBase other : all) {
            if (!other.equals(bean)
                    && introspector.properties(bean).stream()
                            .allMatch(own -> other.hasProperty(own.getName()))) {
                throw unsupported(
                        bean.getValueType(),
                        "cannot be deduced from its properties; use @JsonTypeInfo(use = NAME)");
            }
        }
        return bean(bean, null);
    }

    private AnnotatedClass classInfo(JavaType type) {
        return context.introspectClassAnnotations(type);
    }

    static IllegalArgumentException unsupported(JavaType type, String reason) {
        return new IllegalArgumentException(type.toCanonical() + " " + reason);
    }
}
