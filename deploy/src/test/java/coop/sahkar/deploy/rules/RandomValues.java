package coop.sahkar.deploy.rules;

import com.google.protobuf.ByteString;
import com.google.protobuf.Descriptors.FieldDescriptor;
import com.google.protobuf.Message;
import java.lang.reflect.Array;
import java.lang.reflect.Constructor;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Modifier;
import java.lang.reflect.ParameterizedType;
import java.lang.reflect.Proxy;
import java.lang.reflect.RecordComponent;
import java.lang.reflect.Type;
import java.lang.reflect.WildcardType;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.net.URI;
import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.EnumSet;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.OptionalInt;
import java.util.OptionalLong;
import java.util.Random;
import java.util.Set;
import java.util.SortedSet;
import java.util.TreeMap;
import java.util.TreeSet;
import java.util.function.Supplier;
import org.jspecify.annotations.Nullable;

/**
 * Seeded random values of any type. A record goes through its constructor, so it is valid: if that
 * rejects random components, a valid instance is changed one component at a time. An interface is a
 * proxy and any other class is allocated without a constructor; both only have an identity.
 */
final class RandomValues {
    /** Creates a valid instance of a class that rejects random fields. */
    interface Example {
        Object create(RandomValues random) throws ReflectiveOperationException;
    }

    private static final int ATTEMPTS = 60;

    /** How many instances of a class are created before they are reused. */
    private static final int POOL_SIZE = 32;

    private static final int MAX_BITS = 20;

    private final Random random = new Random(1);
    private final Map<String, Example> examples;
    private final Map<Class<?>, List<Object>> pools = new HashMap<>();
    private final Map<Class<?>, Supplier<Object>> simple = new HashMap<>();

    /**
     * @param examples by simple class name
     */
    RandomValues(Map<String, Example> examples) {
        this.examples = examples;
        add(random::nextBoolean, boolean.class, Boolean.class);
        add(this::number, int.class, Integer.class);
        add(() -> (long) number(), long.class, Long.class);
        add(random::nextFloat, float.class, Float.class);
        add(random::nextDouble, double.class, Double.class);
        add(() -> (byte) number(), byte.class);
        add(this::text, String.class, Object.class);
        add(() -> ByteString.copyFromUtf8(text()), ByteString.class);
        add(() -> OptionalInt.of(number()), OptionalInt.class);
        add(() -> OptionalLong.of(number()), OptionalLong.class);
        add(() -> Duration.ofMillis(number()), Duration.class);
        add(() -> Instant.ofEpochMilli(number()), Instant.class);
        add(() -> Path.of(text()), Path.class);
        add(() -> URI.create(text()), URI.class);
        add(this::address, InetSocketAddress.class);
    }

    private void add(Supplier<Object> supplier, Class<?>... types) {
        Arrays.stream(types).forEach(type -> simple.put(type, supplier));
    }

    /** Positive, and as often small as large, to fit narrow ranges too. */
    int number() {
        return 1 + random.nextInt(1 << random.nextInt(1, MAX_BITS + 1));
    }

    String text() {
        return "t" + random.nextInt(Integer.MAX_VALUE);
    }

    private InetSocketAddress address() {
        return new InetSocketAddress(InetAddress.getLoopbackAddress(), random.nextInt(1 << 16));
    }

    Object[] next(Type[] types) throws ReflectiveOperationException {
        Object[] values = new Object[types.length];
        for (int i = 0; i < values.length; i++) {
            values[i] = next(types[i]);
        }
        return values;
    }

    Object next(Type type) throws ReflectiveOperationException {
        return switch (type) {
            case Class<?> plain -> instance(plain);
            case ParameterizedType generic ->
                    container((Class<?>) generic.getRawType(), generic.getActualTypeArguments());
            case WildcardType wildcard -> next(wildcard.getUpperBounds()[0]);
            default -> throw new InstantiationException("no random value for " + type);
        };
    }

    private Object container(Class<?> type, Type[] arguments) throws ReflectiveOperationException {
        if (type == Optional.class) {
            return Optional.of(next(arguments[0]));
        } else if (Map.class.isAssignableFrom(type)) {
            Object key = next(arguments[0]);
            Map<Object, Object> map = Map.of(key, next(arguments[1]));
            return key instanceof Comparable ? new TreeMap<>(map) : new HashMap<>(map);
        } else if (type == EnumSet.class) {
            return enumSet(next(arguments[0]));
        } else if (SortedSet.class.isAssignableFrom(type)) {
            return new TreeSet<>(Set.of(next(arguments[0])));
        } else if (Set.class.isAssignableFrom(type)) {
            return new HashSet<>(Set.of(next(arguments[0])));
        } else if (Collection.class.isAssignableFrom(type)) {
            return List.of(next(arguments[0]));
        }
        return instance(type);
    }

    private static Object enumSet(Object element) throws ReflectiveOperationException {
        return EnumSet.class.getMethod("of", Enum.class).invoke(null, element);
    }

    private Object instance(Class<?> type) throws ReflectiveOperationException {
        Supplier<Object> supplier = simple.get(type);
        if (supplier != null) {
            return supplier.get();
        } else if (type.isEnum()) {
            return pick(List.of(type.getEnumConstants()));
        } else if (type.isArray()) {
            Object array = Array.newInstance(type.getComponentType(), 1);
            Array.set(array, 0, next(type.getComponentType()));
            return array;
        } else if (type.isRecord() || examples.containsKey(type.getSimpleName())) {
            return pick(instances(type));
        } else if (Message.class.isAssignableFrom(type)) {
            return message((Message.Builder) type.getMethod("newBuilder").invoke(null));
        } else if (type.isSealed()) {
            return instance(pick(List.of(type.getPermittedSubclasses())));
        }
        return type.isInterface() ? proxy(type) : allocate(type);
    }

    private <T> T pick(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }

    private Message message(Message.Builder builder) {
        for (FieldDescriptor field : builder.getDescriptorForType().getFields()) {
            if (!field.isRepeated() && field.getType() == FieldDescriptor.Type.STRING) {
                builder.setField(field, text());
            } else if (!field.isRepeated() && field.getJavaType() == FieldDescriptor.JavaType.INT) {
                builder.setField(field, number());
            }
        }
        return builder.build();
    }

    private Object proxy(Class<?> type) {
        String name = text();
        return Proxy.newProxyInstance(
                RandomValues.class.getClassLoader(),
                new Class<?>[] {type},
                (_, method, arguments) ->
                        switch (method.getName()) {
                            case "equals" -> name.equals(String.valueOf(arguments[0]));
                            case "hashCode" -> name.hashCode();
                            case "toString" -> name;
                            default -> throw new UnsupportedOperationException(method.toString());
                        });
    }

    /** Uses reflection because javac warns of any reference to {@code ReflectionFactory}. */
    static Object allocate(Class<?> type) throws ReflectiveOperationException {
        Class<?> factory = Class.forName("sun.reflect.ReflectionFactory");
        Object constructor =
                factory.getMethod("newConstructorForSerialization", Class.class, Constructor.class)
                        .invoke(
                                factory.getMethod("getReflectionFactory").invoke(null),
                                type,
                                Object.class.getConstructor());
        return ((Constructor<?>) constructor).newInstance();
    }

    /** Instances with a random value in every field. */
    List<Object> instances(Class<?> type) throws ReflectiveOperationException {
        List<Object> pool = pools.getOrDefault(type, new ArrayList<>());
        Example example = examples.getOrDefault(type.getSimpleName(), _ -> filledClass(type));
        while (pool.size() < POOL_SIZE) {
            pool.add(type.isRecord() ? filledRecord(type) : example.create(this));
        }
        pools.put(type, pool);
        return pool;
    }

    /** An instance whose fields are set directly, without a constructor. */
    Object filledClass(Class<?> type) throws ReflectiveOperationException {
        Object instance = allocate(type);
        for (Field field : fields(type)) {
            field.set(instance, next(field.getGenericType()));
        }
        return instance;
    }

    private Object filledRecord(Class<?> type) throws ReflectiveOperationException {
        RecordComponent[] components = type.getRecordComponents();
        Constructor<?> constructor =
                type.getDeclaredConstructor(
                        Arrays.stream(components)
                                .map(RecordComponent::getType)
                                .toArray(Class<?>[]::new));
        constructor.setAccessible(true);
        Type[] types =
                Arrays.stream(components).map(RecordComponent::getGenericType).toArray(Type[]::new);
        for (int i = 0; i < ATTEMPTS && !examples.containsKey(type.getSimpleName()); i++) {
            Object valid = construct(constructor, next(types));
            if (valid != null) {
                return valid;
            }
        }
        Object current = example(type);
        for (int i = 0; i < types.length; i++) {
            Object changed = null;
            for (int attempt = 0; attempt < ATTEMPTS && changed == null; attempt++) {
                Object[] values = values(current).toArray();
                values[i] = next(types[i]);
                changed = construct(constructor, values);
            }
            current = changed == null ? current : changed;
        }
        return current;
    }

    private static @Nullable Object construct(Constructor<?> constructor, Object[] values)
            throws ReflectiveOperationException {
        try {
            return constructor.newInstance(values);
        } catch (InvocationTargetException rejected) {
            return null;
        }
    }

    /** The given example of a record, or else one of its constants. */
    private Object example(Class<?> type) throws ReflectiveOperationException {
        Example example = examples.get(type.getSimpleName());
        if (example != null) {
            return example.create(this);
        }
        for (Field field : type.getDeclaredFields()) {
            if (Modifier.isStatic(field.getModifiers()) && field.getType() == type) {
                field.setAccessible(true);
                return field.get(null);
            }
        }
        throw new InstantiationException(type + " rejects random values; give it an example");
    }

    /** The instance fields of a class and its superclasses, made accessible. */
    static List<Field> fields(Class<?> type) {
        List<Field> fields = new ArrayList<>();
        for (Class<?> owner = type; owner != null; owner = owner.getSuperclass()) {
            for (Field field : owner.getDeclaredFields()) {
                if (!Modifier.isStatic(field.getModifiers())) {
                    field.setAccessible(true);
                    fields.add(field);
                }
            }
        }
        return fields;
    }

    /** The values of {@link #fields}. */
    static List<Object> values(Object instance) throws IllegalAccessException {
        List<Object> values = new ArrayList<>();
        for (Field field : fields(instance.getClass())) {
            values.add(field.get(instance));
        }
        return values;
    }
}
