package coop.sahkar.deploy.rules;

import static java.util.Map.entry;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.junit.jupiter.api.DynamicTest.dynamicTest;

import coop.sahkar.client.ExtendedOptions;
import coop.sahkar.coordinator.gateway.core.RequestRules;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.deploy.lab.simulate.Scenario;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.model.architecture.Architecture;
import coop.sahkar.model.gguf.TensorType;
import coop.sahkar.model.synthetic.RandomModel;
import coop.sahkar.proto.Cuts;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.proto.memory.LayerBytes;
import coop.sahkar.proto.v1.GenerateRequest;
import coop.sahkar.worker.stage.ImageSpan;
import coop.sahkar.worker.stage.ImageSpans;
import coop.sahkar.worker.stage.ImageTile;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Type;
import java.nio.ByteBuffer;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;
import java.util.function.BiFunction;
import java.util.function.IntToLongFunction;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.jspecify.annotations.Nullable;
import org.junit.jupiter.api.DynamicTest;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.TestFactory;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * No copy loses a field. Finds every {@code with…} method, {@code toBuilder} and record builder in
 * all modules, and calls it on random instances.
 *
 * <p>Every field must differ between the instances, so that a reset to any default shows. A {@code
 * with…} method may change only fields whose new value depends on its arguments, or one field if it
 * has no arguments.
 */
@Execution(ExecutionMode.SAME_THREAD)
class CopyMethodsTest {
    private static final String P256_PREFIX = "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAE";
    private static final int ARGUMENT_ATTEMPTS = 40;
    private static final Pattern WITHER = Pattern.compile("with(out)?([A-Z]\\w*)?");
    private static final Pattern MAIN_SOURCE = Pattern.compile("/src/main/java/(.*)\\.java$");

    /** Fields that a method deliberately changes regardless of its arguments. */
    private static final Map<String, Set<String>> ALSO_CHANGES =
            Map.ofEntries(
                    entry("CachedPrefix.withPositions", Set.of("sharedPrefix")),
                    entry("Caller.withServedBy", Set.of("servedByDefault")),
                    entry("ProgressEvents.withFastPings", Set.of("headersMillis", "pingMillis")),
                    entry("Prompts.withEchoes", Set.of("echo", "fillInMiddle")),
                    entry("Proposal.withResult", Set.of("filing", "votes")),
                    entry("RouteQuery.withSharedPrefix", Set.of("epoch")),
                    entry("Scenario.withServedBy", Set.of("policy", "servedBy")),
                    entry(
                            "StageOffer.withoutLoad",
                            Set.of("freePositions", "queuedRows", "sessions")),
                    entry("Ticket.withRoute", Set.of("tailKey")),
                    // A worker with an engine lends nothing else.
                    entry("WorkerOptions.build", Set.of("gpu", "memoryBytes")));

    /** Valid instances of classes that reject random fields. */
    private static final Map<String, RandomValues.Example> EXAMPLES =
            Map.ofEntries(
                    entry("Architecture", random -> Architecture.of(random.text())),
                    entry(
                            "ByteBuffer",
                            random ->
                                    ByteBuffer.allocate(Integer.BYTES).putInt(0, random.number())),
                    entry("Cuts", random -> new Cuts(2 + random.number() % 100, 1)),
                    entry(
                            "ExtendedOptions",
                            random -> ExtendedOptions.NONE.minKeep(random.number())),
                    entry(
                            "ImageSpans",
                            random ->
                                    ImageSpans.NONE.append(
                                            new ImageSpan(
                                                    random.number() % 1000,
                                                    new ImageTile(1, 0, true)))),
                    entry("ImageTile", _ -> new ImageTile(1, 0, true)),
                    entry("LayerBytes", random -> LayerBytes.uniform(2, random.number())),
                    entry("MerkleLog", random -> MerkleLog.EMPTY.append(random.text())),
                    entry(
                            "RandomModel",
                            _ -> RandomModel.small(Architecture.of("llama"), TensorType.F32, 1)),
                    entry("Scenario", _ -> Scenario.small(1)),
                    entry(
                            "SigningKey",
                            random ->
                                    new SigningKey(
                                            P256_PREFIX + "%085dA".formatted(random.number()))),
                    entry("Ticket", CopyMethodsTest::ticket),
                    entry("WorkerRecord", CopyMethodsTest::worker));

    /** Arguments for methods that reject random ones, given the instance. */
    private static final Map<String, BiFunction<RandomValues, Object, List<Object>>> ARGUMENTS =
            Map.of(
                    "CacheLayout.withKv",
                    (random, _) -> List.of((IntToLongFunction) _ -> random.number()),
                    "OpenAiRequest.withInfillPrompts",
                    (random, _) -> List.of(List.of(prompt(random), prompt(random))),
                    "PolicySettings.with",
                    (random, _) -> List.of("about.name", random.text()),
                    "Ticket.withRoute",
                    (random, ticket) ->
                            List.of(
                                    random.number(),
                                    route(random, ((Ticket) ticket).blockCount())));

    private final RandomValues random = new RandomValues(EXAMPLES);

    private static WorkerRecord worker(RandomValues random) {
        int n = 1 + random.number() % 4000;
        return new WorkerRecord(
                "w" + n, "host:" + n, "s" + n, "l" + n, n, n, n, n, "o" + n, "m" + n);
    }

    private static GenerateRequest prompt(RandomValues random) {
        GenerateRequest request =
                GenerateRequest.newBuilder().setModel("m").setPrompt(random.text()).build();
        return RequestRules.withSamplingDefaults(request, 1);
    }

    private static Ticket ticket(RandomValues random) {
        int blocks = 1 + random.number() % 100;
        SessionId session = new SessionId(1, 2);
        List<RouteStage> route = route(random, blocks);
        return new Ticket(session, 1, "m", blocks, route, "", 1, 1, 1);
    }

    private static List<RouteStage> route(RandomValues random, int blocks) {
        return List.of(new RouteStage(random.text(), random.text(), new Span(0, blocks)));
    }

    @TestFactory
    Stream<DynamicTest> copiesKeepEveryOtherField() throws ClassNotFoundException {
        List<Method> methods = new ArrayList<>();
        for (Path file : SourceTree.javaFiles()) {
            Matcher source = MAIN_SOURCE.matcher(SourceTree.relative(file).replace('\\', '/'));
            if (source.find() && !file.endsWith("package-info.java")) {
                String name = source.group(1).replace('/', '.');
                Class<?> type = Class.forName(name, false, getClass().getClassLoader());
                Arrays.stream(type.getNestMembers())
                        .flatMap(member -> Arrays.stream(member.getDeclaredMethods()))
                        .filter(CopyMethodsTest::isCopyMethod)
                        .forEach(methods::add);
            }
        }
        assertThat(methods)
                .extracting(CopyMethodsTest::name)
                .contains("Ticket.withRoute", "Sampling.toBuilder", "StateChange.withPolicy")
                .containsAll(ALSO_CHANGES.keySet())
                .containsAll(ARGUMENTS.keySet());
        return methods.stream()
                .sorted(Comparator.comparing(Method::toString))
                .map(method ->
                        dynamicTest(
                                name(method),
                                () -> assertThat(lostFields(method)).as("%s", method).isEmpty()));
    }

    private static boolean isCopyMethod(Method method) {
        Class<?> result = method.getReturnType();
        if (method.isSynthetic() || method.getName().equals("toBuilder")) {
            return !method.isSynthetic();
        } else if (method.getName().equals("build")) {
            return result.isRecord() && method.getDeclaringClass().getEnclosingClass() == result;
        }
        return WITHER.matcher(method.getName()).matches()
                && !Modifier.isPrivate(method.getModifiers())
                && (isStatic(method)
                        ? takesItsResult(method)
                        : result == method.getDeclaringClass())
                && RandomValues.fields(result).size() > 1;
    }

    private static boolean takesItsResult(Method method) {
        return method.getReturnType().isRecord()
                && method.getParameterCount() > 0
                && method.getParameterTypes()[0] == method.getReturnType();
    }

    private static boolean isStatic(Method method) {
        return Modifier.isStatic(method.getModifiers());
    }

    private static String name(Method method) {
        Class<?> owner =
                method.getName().equals("build")
                        ? method.getReturnType()
                        : method.getDeclaringClass();
        return owner.getSimpleName() + "." + method.getName();
    }

    /** The fields that the method changes although it should not. */
    private Set<String> lostFields(Method method) throws ReflectiveOperationException {
        method.setAccessible(true);
        boolean isWither = WITHER.matcher(method.getName()).matches();
        Class<?> type =
                method.getName().equals("toBuilder")
                        ? method.getDeclaringClass()
                        : method.getReturnType();
        List<String> names = RandomValues.fields(type).stream().map(Field::getName).toList();
        Set<String> varied = new TreeSet<>();
        Set<String> changed = new TreeSet<>();
        Set<String> setByArguments = new TreeSet<>();
        List<Object> previous = null;
        for (Object original : random.instances(type)) {
            List<Object> before = RandomValues.values(original);
            List<Object> after = isWither ? with(method, original) : rebuild(method, original);
            if (after != null) {
                changed.addAll(differences(names, before, after));
                varied.addAll(differences(names, before, previous));
                previous = before;
                if (isWither) {
                    setByArguments.addAll(differences(names, after, with(method, original)));
                }
            }
        }
        assertThat(varied)
                .as("cannot fill every field for %s; add to EXAMPLES or ARGUMENTS", method)
                .containsAll(names);
        changed.removeAll(setByArguments);
        changed.removeAll(ALSO_CHANGES.getOrDefault(name(method), Set.of()));
        boolean setsOneField =
                isWither
                        && method.getParameterCount() == (isStatic(method) ? 1 : 0)
                        && !ALSO_CHANGES.containsKey(name(method));
        return setsOneField && changed.size() == 1 ? Set.of() : changed;
    }

    /** The fields of a copy made with random arguments; null if the method accepts none. */
    private @Nullable List<Object> with(Method method, Object original)
            throws ReflectiveOperationException {
        var given = ARGUMENTS.get(name(method));
        Type[] parameters = method.getGenericParameterTypes();
        for (int i = 0; i < ARGUMENT_ATTEMPTS; i++) {
            Object[] arguments =
                    given == null
                            ? random.next(parameters)
                            : given.apply(random, original).toArray();
            if (isStatic(method)) {
                arguments[0] = original;
            }
            try {
                return RandomValues.values(method.invoke(original, arguments));
            } catch (InvocationTargetException _) {
                // The arguments are invalid, so try others.
            }
        }
        return null;
    }

    /** The fields after {@code toBuilder().build()}, or after filling a builder's fields. */
    private static List<Object> rebuild(Method method, Object original)
            throws ReflectiveOperationException {
        Object builder;
        if (method.getName().equals("toBuilder")) {
            builder = method.invoke(original);
        } else {
            builder = RandomValues.allocate(method.getDeclaringClass());
            for (Field component : RandomValues.fields(original.getClass())) {
                set(builder, component.getName(), component.get(original));
            }
        }
        Method build = builder.getClass().getDeclaredMethod("build");
        build.setAccessible(true);
        return RandomValues.values(build.invoke(builder));
    }

    private static void set(Object instance, String name, Object value)
            throws ReflectiveOperationException {
        Field field = instance.getClass().getDeclaredField(name);
        field.setAccessible(true);
        boolean unwraps = value instanceof Optional<?> && field.getType() != Optional.class;
        field.set(instance, unwraps ? ((Optional<?>) value).orElse(null) : value);
    }

    private static List<String> differences(
            List<String> names, List<Object> values, @Nullable List<Object> others) {
        List<String> different = new ArrayList<>();
        for (int i = 0; others != null && i < names.size(); i++) {
            if (!Objects.deepEquals(values.get(i), others.get(i))) {
                different.add(names.get(i));
            }
        }
        return different;
    }

    record Forgetful(String name, int size, boolean enabled) {
        Forgetful withName(String value) {
            return new Forgetful(value, size, true);
        }

        Builder toBuilder() {
            return new Builder(name, size, enabled);
        }

        record Builder(String name, int size, boolean enabled) {
            Forgetful build() {
                return new Forgetful(name, 0, enabled);
            }
        }
    }

    record Unfillable(String name, int size) {
        Unfillable {
            size = Math.min(size, 0);
        }

        Unfillable withName(String value) {
            return new Unfillable(value, size);
        }
    }

    @Test
    void aDroppedFieldIsReported() throws ReflectiveOperationException {
        assertThat(lostFields(Forgetful.class.getDeclaredMethod("withName", String.class)))
                .containsExactly("enabled");
        assertThat(lostFields(Forgetful.class.getDeclaredMethod("toBuilder")))
                .containsExactly("size");
    }

    @Test
    void aClassThatCannotBeFilledFails() {
        assertThatThrownBy(() ->
                        lostFields(Unfillable.class.getDeclaredMethod("withName", String.class)))
                .hasMessageContaining("cannot fill every field");
    }
}
