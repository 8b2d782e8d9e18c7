package coop.sahkar.worker.llama;

import static java.lang.foreign.ValueLayout.ADDRESS;
import static java.lang.foreign.ValueLayout.JAVA_INT;
import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import coop.sahkar.model.gguf.Architecture;
import coop.sahkar.model.gguf.UnsupportedArchitectures;
import coop.sahkar.proto.LlamaRelease;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandle;
import java.util.Set;
import java.util.TreeSet;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.EnabledOnOs;
import org.junit.jupiter.api.condition.OS;

/** Makes an upgrade of llama.cpp fail until each of its new architectures is served or refused. */
class KnownArchitecturesTest {
    /** {@code llm_arch_name(llm_arch)}, which the public header does not declare. */
    private static final String NAME_FUNCTION = "_Z13llm_arch_name8llm_arch";

    private static final int MAX_ARCHITECTURES = 1000;

    @Test
    @EnabledOnOs(value = OS.LINUX, disabledReason = "needs a C++ symbol")
    void everyArchitectureOfTheBundledLlamaCppIsClassified() throws Throwable {
        assumeTrue(
                TestModels.preferred().isAtLeast(LlamaRelease.V0_9), "needs the bundled llama.cpp");
        MethodHandle name = TestModels.preferred().symbols().of(NAME_FUNCTION, ADDRESS, JAVA_INT);
        Set<String> known = new TreeSet<>();
        for (int id = 0; id < MAX_ARCHITECTURES; id++) {
            known.add(
                    ((MemorySegment) name.invokeExact(id))
                            .reinterpret(Long.MAX_VALUE)
                            .getString(0));
        }
        known.removeAll(Set.of("unknown", "(unknown)"));

        assertThat(known)
                .containsAll(Stream.of(Architecture.values()).map(Architecture::id).toList());
        assertThat(known.stream().filter(id -> !isClassified(id)))
                .as(
                        "add these to Architecture, UnsplittableArchitectures or UnsupportedArchitectures")
                .isEmpty();
    }

    private static boolean isClassified(String id) {
        String withoutReason = UnsupportedArchitectures.explain("?").replace("?", id);
        return Architecture.ofId(id).isPresent()
                || !UnsupportedArchitectures.explain(id).equals(withoutReason);
    }
}
