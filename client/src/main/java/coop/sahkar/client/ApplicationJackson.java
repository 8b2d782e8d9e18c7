package coop.sahkar.client;

import coop.sahkar.client.json.Json;
import java.lang.annotation.Annotation;
import java.lang.reflect.Constructor;
import java.lang.reflect.Executable;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.Arrays;
import java.util.Iterator;
import java.util.Objects;
import java.util.function.BiFunction;
import java.util.function.UnaryOperator;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.BeanProperty;
import tools.jackson.databind.JavaType;

/**
 * The application's own Jackson 2 or 3, which builds its tree nodes and runs its deserializers. It
 * is called by reflection and with JSON text, so the library links to no version of it.
 */
final class ApplicationJackson {
    // Joined at run time, because relocation rewrites constants that look like these packages.
    private static final String JACKSON_2 = String.join(".", "com", "fasterxml", "jackson", "");
    private static final String JACKSON_3 = String.join(".", "tools", "jackson", "");

    private static final ClassValue<ApplicationJackson> BY_MAPPER =
            new ClassValue<>() {
                @Override
                protected ApplicationJackson computeValue(Class<?> mapperClass) {
                    return new ApplicationJackson(mapperClass);
                }
            };

    /** An exception of the application's Jackson, or of the code that it ran, is the cause. */
    static final class CallException extends IllegalArgumentException {
        private static final long serialVersionUID = 1;

        CallException(Throwable cause) {
            super(
                    Objects.toString(cause.getMessage(), cause.toString())
                            .lines()
                            .findFirst()
                            .orElse(""),
                    cause);
        }
    }

    private final Object mapper;
    private final boolean isVersion2;

    private ApplicationJackson(Class<?> mapperClass) {
        isVersion2 = mapperClass.getName().startsWith(JACKSON_2);
        UnaryOperator<Object> visibility = ApplicationJackson::withNonPrivateFields;
        if (isVersion2) {
            mapper = create(mapperClass);
            call(mapper, "findAndRegisterModules"); // for java.time and Optional
            call(mapper, "setVisibility", visibility.apply(get(mapper, "getVisibilityChecker")));
        } else {
            Object builder = get(create(databindClass(mapperClass, "json.JsonMapper")), "rebuild");
            mapper = get(get(builder, "changeDefaultVisibility", visibility), "build");
        }
    }

    /** Lets a visibility checker see the same fields as the library's schemas. */
    private static Object withNonPrivateFields(Object checker) {
        String name = JACKSON_2 + "annotation.JsonAutoDetect$Visibility"; // in Jackson 3 too
        try {
            Class<?> levels = Class.forName(name, false, checker.getClass().getClassLoader());
            return get(checker, "withFieldVisibility", constant(levels, "NON_PRIVATE"));
        } catch (ClassNotFoundException e) {
            throw new IllegalArgumentException("add the dependency jackson-annotations", e);
        }
    }

    static boolean isJackson(Class<?> type) {
        return type.getName().startsWith(JACKSON_2) || type.getName().startsWith(JACKSON_3);
    }

    /** Returns the Jackson that one of its classes or annotations belongs to. */
    static ApplicationJackson of(Class<?> jacksonClass) {
        return BY_MAPPER.get(databindClass(jacksonClass, "ObjectMapper"));
    }

    /** Loads a class of the {@code databind} package of the Jackson that another one belongs to. */
    static Class<?> databindClass(Class<?> jacksonClass, String name) {
        String root = jacksonClass.getName().startsWith(JACKSON_2) ? JACKSON_2 : JACKSON_3;
        try {
            return Class.forName(root + "databind." + name, false, jacksonClass.getClassLoader());
        } catch (ClassNotFoundException e) {
            throw new IllegalArgumentException(
                    jacksonClass.getName() + " needs jackson-databind; add that dependency", e);
        }
    }

    /**
     * Returns a parse error as an exception of the application's Jackson 3, so that it can be
     * recognized as one; unchanged if the application has none.
     */
    static Throwable export(Exception error, Class<?> parsed) {
        try {
            ClassLoader loader = parsed.getClassLoader();
            loader = loader == null ? ApplicationJackson.class.getClassLoader() : loader;
            Class<?> base = Class.forName(JACKSON_3 + "core.JacksonException", false, loader);
            Throwable cause = error.getCause();
            if (cause instanceof CallException && base.isInstance(cause.getCause())) {
                return Objects.requireNonNull(cause.getCause());
            }
            if (base.isInstance(error)) {
                return error;
            }
            Class<?> parser = Class.forName(JACKSON_3 + "core.JsonParser", false, loader);
            return (Throwable)
                    databindClass(base, "DatabindException")
                            .getMethod("from", parser, String.class, Throwable.class)
                            .invoke(null, null, error.getMessage(), cause);
        } catch (ReflectiveOperationException | IllegalArgumentException | LinkageError absent) {
            return error;
        }
    }

    /** Returns the translation of a naming strategy that derives names only from names. */
    static UnaryOperator<String> naming(Class<?> strategyClass) {
        Object strategy = create(strategyClass);
        return name -> String.valueOf(call(strategy, "nameForField", null, null, name));
    }

    /** Returns the translation of a naming strategy for enum constants. */
    static UnaryOperator<String> enumNaming(Class<?> annotation, Class<?> strategyClass) {
        Object strategy = create(strategyClass);
        String method = "convertEnumToExternalName";
        return annotation.getName().startsWith(JACKSON_2)
                ? name -> String.valueOf(call(strategy, method, name))
                : name -> String.valueOf(call(strategy, method, null, null, name));
    }

    /** Reads a type whose subtypes the application's code resolves. */
    @Nullable Object readPolymorphic(JavaType type, String json) {
        return call(mapper, "readValue", json, convert(type));
    }

    /**
     * Runs the deserializer of a class. The caller has dealt with any type id.
     *
     * @param property has the value, or a container of it; null for the root
     */
    @Nullable Object read(JavaType type, @Nullable BeanProperty property, String json) {
        return withParser(
                property == null ? null : property.getName(),
                json,
                (parser, context) -> {
                    Object deserializer = findDeserializer(context, type, property);
                    return json.equals("null")
                            ? call(deserializer, "getNullValue", context)
                            : call(deserializer, "deserialize", parser, context);
                });
    }

    /** Runs the deserializer of one property of a class. */
    @Nullable Object readProperty(JavaType owner, String name, String json) {
        return withParser(
                name,
                json,
                (parser, context) ->
                        call(
                                findProperty(findDeserializer(context, owner, null), name),
                                "deserialize",
                                parser,
                                context));
    }

    /** Runs the key deserializer of a class. */
    @Nullable Object readKey(JavaType type, String key) {
        return withParser(
                key,
                "null",
                (parser, context) ->
                        call(
                                get(context, "findKeyDeserializer", convert(type), null),
                                "deserializeKey",
                                key,
                                context));
    }

    /**
     * Passes a parser at the first token of a value, and its context.
     *
     * @param name the parser's current name; null for the root
     */
    private @Nullable Object withParser(
            @Nullable String name,
            String json,
            BiFunction<Object, Object, @Nullable Object> action) {
        String text = name == null ? json : "{" + Json.write(name) + ":" + json + "}";
        Object parser = get(isVersion2 ? get(mapper, "getFactory") : mapper, "createParser", text);
        try {
            call(parser, "nextToken");
            if (name != null) {
                call(parser, "nextValue");
            }
            Object context =
                    isVersion2
                            ? get(
                                    get(mapper, "getDeserializationContext"),
                                    "createInstance",
                                    get(mapper, "getDeserializationConfig"),
                                    parser,
                                    null)
                            : get(parser, "objectReadContext");
            return action.apply(parser, context);
        } finally {
            call(parser, "close");
        }
    }

    private Object findDeserializer(
            Object context, JavaType type, @Nullable BeanProperty property) {
        return get(
                context,
                "findContextualValueDeserializer",
                convert(type),
                property == null ? null : convert(property));
    }

    private static Object findProperty(Object deserializer, String name) {
        Iterator<?> properties = (Iterator<?>) get(deserializer, "properties");
        while (properties.hasNext()) {
            Object property = properties.next();
            if (name.equals(call(property, "getName"))) {
                return property;
            }
        }
        throw new IllegalArgumentException(
                "the application's Jackson finds no property "
                        + name
                        + "; use the annotations of one Jackson version");
    }

    private Object convert(JavaType type) {
        return convert(type, type.getRawClass());
    }

    /** Converts a type whose classes are visible to another class. */
    private Object convert(JavaType type, Class<?> user) {
        Object factory = get(mapper, "getTypeFactory");
        Object loading = get(factory, "withClassLoader", user.getClassLoader());
        return get(loading, "constructFromCanonical", type.toCanonical());
    }

    /** Returns a property's name, type and annotations, for a contextual deserializer. */
    private Object convert(BeanProperty property) {
        Class<?> jackson = mapper.getClass();
        Object plain =
                create(
                        databindClass(jackson, "BeanProperty$Std"),
                        create(databindClass(jackson, "PropertyName"), property.getName()),
                        convert(property.getType(), property.getMember().getDeclaringClass()),
                        null,
                        null,
                        constant(databindClass(jackson, "PropertyMetadata"), "STD_OPTIONAL"));
        return Proxy.newProxyInstance(
                jackson.getClassLoader(),
                new Class<?>[] {databindClass(jackson, "BeanProperty")},
                (proxy, method, arguments) ->
                        method.getName().equals("getAnnotation")
                                ? property.getAnnotation(
                                        ((Class<?>) arguments[0]).asSubclass(Annotation.class))
                                : method.invoke(plain, arguments));
    }

    private static Object create(Class<?> type, @Nullable Object... arguments) {
        try {
            Constructor<?> constructor =
                    Arrays.stream(type.getDeclaredConstructors())
                            .filter(each -> accepts(each, arguments))
                            .findFirst()
                            .orElseThrow(() -> new NoSuchMethodException("no usable constructor"));
            constructor.trySetAccessible();
            return constructor.newInstance(arguments);
        } catch (ReflectiveOperationException e) {
            throw new IllegalArgumentException("cannot create " + type.getName() + ": " + e, e);
        }
    }

    private static Object constant(Class<?> type, String name) {
        try {
            return type.getField(name).get(null);
        } catch (ReflectiveOperationException e) {
            throw new IllegalArgumentException(type.getName() + " has no constant " + name, e);
        }
    }

    private static Object get(Object target, String name, @Nullable Object... arguments) {
        return Objects.requireNonNull(call(target, name, arguments), name);
    }

    private static @Nullable Object call(
            Object target, String name, @Nullable Object... arguments) {
        String unknown = target.getClass().getName() + " has no usable method " + name;
        Method method =
                Arrays.stream(target.getClass().getMethods())
                        .filter(each -> each.getName().equals(name) && accepts(each, arguments))
                        .findFirst()
                        .orElseThrow(() -> new IllegalArgumentException(unknown));
        try {
            method.trySetAccessible();
            return method.invoke(target, arguments);
        } catch (InvocationTargetException e) {
            throw new CallException(Objects.requireNonNullElse(e.getCause(), e));
        } catch (IllegalAccessException e) {
            throw new IllegalArgumentException(unknown, e);
        }
    }

    private static boolean accepts(Executable method, @Nullable Object... arguments) {
        Class<?>[] types = method.getParameterTypes();
        boolean accepts = types.length == arguments.length;
        for (int i = 0; accepts && i < types.length; i++) {
            accepts = arguments[i] == null || types[i].isInstance(arguments[i]);
        }
        return accepts;
    }
}
