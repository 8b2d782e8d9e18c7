package coop.sahkar.client;

import com.fasterxml.jackson.annotation.JacksonAnnotationsInside;
import com.fasterxml.jackson.annotation.JacksonInject;
import com.fasterxml.jackson.annotation.JsonAlias;
import com.fasterxml.jackson.annotation.JsonIdentityInfo;
import com.fasterxml.jackson.annotation.JsonProperty;
import com.fasterxml.jackson.annotation.JsonTypeInfo;
import java.lang.annotation.Annotation;
import java.lang.reflect.Array;
import java.lang.reflect.Executable;
import java.lang.reflect.Method;
import java.lang.reflect.Proxy;
import java.util.Arrays;
import java.util.List;
import java.util.Set;
import java.util.function.BiConsumer;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.ObjectMapper;
import tools.jackson.databind.annotation.JsonDeserialize;
import tools.jackson.databind.annotation.JsonSerialize;
import tools.jackson.databind.annotation.JsonTypeIdResolver;
import tools.jackson.databind.annotation.JsonTypeResolver;
import tools.jackson.databind.annotation.JsonValueInstantiator;
import tools.jackson.databind.cfg.MapperConfig;
import tools.jackson.databind.introspect.Annotated;
import tools.jackson.databind.introspect.AnnotatedClass;
import tools.jackson.databind.introspect.AnnotatedField;
import tools.jackson.databind.introspect.AnnotatedMember;
import tools.jackson.databind.introspect.AnnotatedParameter;
import tools.jackson.databind.introspect.JacksonAnnotationIntrospector;

/**
 * Reads the Jackson annotations of an application's types. The library's Jackson is relocated, so
 * the application's annotations, of Jackson 2 or 3, are different classes. They are matched by
 * name, and presented to the library's Jackson through proxies.
 */
final class ApplicationAnnotations extends JacksonAnnotationIntrospector {
    /** The discriminator of a sealed type that has no {@code @JsonTypeInfo}. */
    private static final String DISCRIMINATOR = "_type";

    private static final long serialVersionUID = 1;

    /** Joined at run time, because relocation rewrites constants that look like these packages. */
    private static final List<String> JACKSON_PACKAGES =
            List.of(
                    String.join(".", "com", "fasterxml", "jackson", ""),
                    String.join(".", "tools", "jackson", ""));

    private static final Set<Class<?>> UNSUPPORTED =
            Set.of(
                    JacksonInject.class,
                    JsonIdentityInfo.class,
                    JsonTypeIdResolver.class,
                    JsonTypeResolver.class,
                    JsonValueInstantiator.class);

    /** The attributes of {@code @JsonDeserialize} that name a data type rather than code. */
    private static final Set<String> TYPE_ATTRIBUTES =
            Set.of("as", "keyAs", "contentAs", "builder");

    @Override
    protected <A extends Annotation> @Nullable A _findAnnotation(Annotated owner, Class<A> type) {
        // Serializers are the application's code, and do not affect parsing.
        return type == JsonSerialize.class ? null : find(owner.annotations(), type, nameOf(owner));
    }

    private static String nameOf(Annotated owner) {
        if (!(owner instanceof AnnotatedMember member)) {
            return owner.getName();
        }
        Class<?> type = member.getDeclaringClass();
        return type.getSimpleName()
                + "."
                + (member instanceof AnnotatedParameter parameter
                        ? ((Executable) parameter.getMember())
                                .getParameters()[parameter.getIndex()].getName()
                        : member.getName());
    }

    @Override
    protected boolean _hasAnnotation(Annotated owner, Class<? extends Annotation> type) {
        return _findAnnotation(owner, type) != null;
    }

    @Override
    protected boolean _hasOneOf(Annotated owner, Class<? extends Annotation>[] types) {
        return Arrays.stream(types).anyMatch(type -> _hasAnnotation(owner, type));
    }

    @Override
    public boolean isAnnotationBundle(Annotation annotation) {
        Stream<Annotation> meta = Arrays.stream(annotation.annotationType().getAnnotations());
        return find(meta, JacksonAnnotationsInside.class, "") != null;
    }

    @Override
    public String[] findEnumValues(
            MapperConfig<?> config, AnnotatedClass type, Enum<?>[] constants, String[] names) {
        forConstants(
                type,
                constants,
                JsonProperty.class,
                (i, found) -> names[i] = name(found, names[i]));
        return names;
    }

    private static String name(JsonProperty property, String otherwise) {
        return property.value().isEmpty() ? otherwise : property.value();
    }

    @Override
    public void findEnumAliases(
            MapperConfig<?> config, AnnotatedClass type, Enum<?>[] constants, String[][] aliases) {
        forConstants(type, constants, JsonAlias.class, (i, found) -> aliases[i] = found.value());
    }

    private <A extends Annotation> void forConstants(
            AnnotatedClass type,
            Enum<?>[] constants,
            Class<A> wanted,
            BiConsumer<Integer, A> action) {
        List<String> names = Arrays.stream(constants).map(Enum::name).toList();
        for (AnnotatedField field : type.fields()) {
            A found = _findAnnotation(field, wanted);
            if (found != null && names.contains(field.getName())) {
                action.accept(names.indexOf(field.getName()), found);
            }
        }
    }

    /** Gives sealed types a discriminator, and lets a subtype have it as a component. */
    @Override
    public JsonTypeInfo.@Nullable Value findPolymorphicTypeInfo(
            MapperConfig<?> config, Annotated owner) {
        JsonTypeInfo.Value declared = super.findPolymorphicTypeInfo(config, owner);
        if (declared != null) {
            return declared.withIdVisible(true);
        }
        if (owner instanceof AnnotatedClass
                && owner.getRawType().isSealed()
                && !owner.getRawType().isEnum()
                && owner.getType().isAbstract()
                && !TypeSchema.isJdk(owner.getRawType())
                && !_hasAnnotation(owner, JsonDeserialize.class)) {
            return JsonTypeInfo.Value.construct(
                    JsonTypeInfo.Id.SIMPLE_NAME,
                    JsonTypeInfo.As.PROPERTY,
                    DISCRIMINATOR,
                    null,
                    true,
                    null,
                    null);
        }
        return null;
    }

    private static <A extends Annotation> @Nullable A find(
            Stream<Annotation> annotations, Class<A> type, String owner) {
        Annotation found =
                annotations
                        .filter(annotation -> isJackson(annotation.annotationType()))
                        .filter(each ->
                                each.annotationType().getSimpleName().equals(type.getSimpleName()))
                        .findFirst()
                        .orElse(null);
        if (found == null) {
            return null;
        }
        if (UNSUPPORTED.contains(type)) {
            throw new IllegalArgumentException(
                    "@%s on %s is not supported".formatted(type.getSimpleName(), owner));
        }
        return type.cast(convert(found, type, owner));
    }

    static boolean isJackson(Class<?> type) {
        return JACKSON_PACKAGES.stream().anyMatch(type.getName()::startsWith);
    }

    /** Converts an annotation, or the value of an attribute, to the library's class for it. */
    private static Object convert(Object value, Class<?> type, String owner) {
        if (type.isAnnotation()) {
            return Proxy.newProxyInstance(
                    type.getClassLoader(),
                    new Class<?>[] {type},
                    (proxy, method, arguments) ->
                            method.getDeclaringClass() == type
                                    ? attribute((Annotation) value, method, owner)
                                    : method.invoke(value, arguments));
        }
        if (type.isArray() && value instanceof Object[] items) {
            Object array = Array.newInstance(type.getComponentType(), items.length);
            for (int i = 0; i < items.length; i++) {
                Array.set(array, i, convert(items[i], type.getComponentType(), owner));
            }
            return array;
        }
        if (value instanceof Enum<?> constant) {
            return Arrays.stream(type.getEnumConstants())
                    .filter(own -> ((Enum<?>) own).name().equals(constant.name()))
                    .findFirst()
                    .orElseThrow(() ->
                            new IllegalArgumentException(
                                    "%s.%s is not supported"
                                            .formatted(type.getSimpleName(), constant)));
        }
        return value;
    }

    private static Object attribute(Annotation annotation, Method wanted, String owner)
            throws ReflectiveOperationException {
        Method actual;
        try {
            actual = annotation.annotationType().getMethod(wanted.getName());
        } catch (NoSuchMethodException olderJackson) {
            return wanted.getDefaultValue();
        }
        Object value = actual.invoke(annotation);
        if (value.equals(actual.getDefaultValue()) && wanted.getDefaultValue() != null) {
            return wanted.getDefaultValue();
        }
        if (value instanceof Class<?> code
                && wanted.getDeclaringClass()
                        .getPackageName()
                        .equals(JsonDeserialize.class.getPackageName())
                && !TYPE_ATTRIBUTES.contains(wanted.getName())) {
            return ownClass(code, wanted, owner);
        }
        return convert(value, wanted.getReturnType(), owner);
    }

    /** Returns the library's copy of a naming strategy or deserializer that Jackson provides. */
    private static Object ownClass(Class<?> code, Method attribute, String owner) {
        String name = code.getName();
        if (isJackson(code) && name.endsWith("Deserializer")) {
            return attribute.getDefaultValue(); // the library picks Jackson's own by type
        }
        String unsupported =
                "@%s(%s = %s.class) on %s is not supported, because the library has its own Jackson; use @JsonCreator or @JsonProperty"
                        .formatted(
                                attribute.getDeclaringClass().getSimpleName(),
                                attribute.getName(),
                                code.getSimpleName(),
                                owner);
        if (!isJackson(code)) {
            throw new IllegalArgumentException(unsupported);
        }
        try {
            return Class.forName(
                    ObjectMapper.class.getPackageName()
                            + name.substring(name.lastIndexOf('.'))
                                    .replace("NamingStrategy$", "NamingStrategies$"));
        } catch (ClassNotFoundException e) {
            throw new IllegalArgumentException(unsupported, e);
        }
    }
}
