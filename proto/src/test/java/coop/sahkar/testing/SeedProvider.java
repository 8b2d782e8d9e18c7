package coop.sahkar.testing;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.extension.AfterEachCallback;
import org.junit.jupiter.api.extension.Extension;
import org.junit.jupiter.api.extension.ExtensionContext;
import org.junit.jupiter.api.extension.ParameterContext;
import org.junit.jupiter.api.extension.ParameterResolver;
import org.junit.jupiter.api.extension.TestTemplateInvocationContext;
import org.junit.jupiter.api.extension.TestTemplateInvocationContextProvider;

/** Selects the seeds of a {@link SeededTest}. */
final class SeedProvider implements TestTemplateInvocationContextProvider {
    /** Ends a test that most seeds fail. It must exceed the known failures of any one test. */
    static final int MAX_FAILURES = 10;

    /** Bounds the size of a test's report. */
    private static final int MAX_FRESH_SEEDS = 20_000;

    private static final int SEED_BOUND = 1_000_000_000;

    @Override
    public boolean supportsTestTemplate(ExtensionContext context) {
        return true;
    }

    @Override
    public boolean mayReturnZeroTestTemplateInvocationContexts(ExtensionContext context) {
        return true;
    }

    @Override
    public Stream<TestTemplateInvocationContext> provideTestTemplateInvocationContexts(
            ExtensionContext context) {
        AtomicInteger failures = new AtomicInteger();
        return seeds(context)
                .takeWhile(seed -> failures.get() < MAX_FAILURES)
                .mapToObj(seed -> new Invocation(seed, failures));
    }

    private static IntStream seeds(ExtensionContext context) {
        Optional<Integer> only = context.getConfigurationParameter("sahkar.seed", Integer::valueOf);
        if (only.isPresent()) {
            return IntStream.of(only.get());
        }
        SeededTest test = context.getRequiredTestMethod().getAnnotation(SeededTest.class);
        Optional<Long> millis =
                context.getConfigurationParameter("sahkar.campaign.freshMillis", Long::valueOf);
        if (millis.isEmpty()) {
            boolean campaign =
                    context.getConfigurationParameter("sahkar.campaign", Boolean::valueOf)
                            .orElse(false);
            return IntStream.rangeClosed(1, campaign ? test.campaign() : test.fixed());
        }
        long endMillis = System.currentTimeMillis() + millis.get();
        return randomSeeds(context, test)
                .takeWhile(seed ->
                        System.currentTimeMillis() < endMillis
                                && CampaignDeadline.remainingMillis(context) > 0);
    }

    /**
     * A test with known failures stays in the range for which the list is complete. Outside it, a
     * known fault could not be told from a new one.
     */
    private static IntStream randomSeeds(ExtensionContext context, SeededTest test) {
        String name =
                context.getRequiredTestClass().getSimpleName()
                        + "#"
                        + context.getRequiredTestMethod().getName();
        String failing = context.getConfigurationParameter("sahkar.campaign.known").orElse("");
        if (!List.of(failing.split(",", -1)).contains(name)) {
            return new Random().ints(MAX_FRESH_SEEDS, test.campaign() + 1, SEED_BOUND);
        }
        List<Integer> seeds = new ArrayList<>();
        IntStream.rangeClosed(1, test.campaign()).forEach(seeds::add);
        Collections.shuffle(seeds);
        return seeds.stream().mapToInt(Integer::intValue);
    }

    private record Invocation(int seed, AtomicInteger failures)
            implements TestTemplateInvocationContext, ParameterResolver, AfterEachCallback {
        @Override
        public String getDisplayName(int index) {
            return "seed " + seed;
        }

        @Override
        public List<Extension> getAdditionalExtensions() {
            return List.of(this);
        }

        @Override
        public boolean supportsParameter(ParameterContext parameter, ExtensionContext context) {
            return parameter.getParameter().getType() == int.class;
        }

        @Override
        public Object resolveParameter(ParameterContext parameter, ExtensionContext context) {
            return seed;
        }

        @Override
        public void afterEach(ExtensionContext context) {
            if (context.getExecutionException().isPresent()) {
                failures.incrementAndGet();
            }
        }
    }
}
