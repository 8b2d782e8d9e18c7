package coop.sahkar.worker.llama;

import static java.lang.foreign.ValueLayout.JAVA_BOOLEAN;
import static java.lang.foreign.ValueLayout.JAVA_LONG;

import java.lang.foreign.Arena;
import java.lang.foreign.FunctionDescriptor;
import java.lang.foreign.Linker;
import java.lang.foreign.MemorySegment;
import java.lang.invoke.MethodHandles;
import java.lang.invoke.MethodType;

/** llama.cpp's evaluation callback, which sees every node of a graph. */
interface EvalCallback {
    /**
     * Called first to ask whether a node is wanted and then, after computing a wanted node, to ask
     * whether to continue. An escaping exception would abort the process.
     */
    boolean onNode(long tensor, boolean isQuery, long userData);

    /** Returns a callback that wants the nodes of both, and continues if both do. */
    default EvalCallback and(EvalCallback other) {
        record Both(EvalCallback first, EvalCallback second) implements EvalCallback {
            @Override
            public boolean onNode(long tensor, boolean isQuery, long userData) {
                return isQuery
                        ? first.onNode(tensor, true, userData)
                                || second.onNode(tensor, true, userData)
                        : first.onNode(tensor, false, userData)
                                && second.onNode(tensor, false, userData);
            }
        }
        return new Both(this, other);
    }

    /** The function pointer for {@code cb_eval}; valid as long as the arena. */
    default MemorySegment pointer(Arena arena) {
        MethodType type =
                MethodType.methodType(boolean.class, long.class, boolean.class, long.class);
        try {
            return Linker.nativeLinker()
                    .upcallStub(
                            MethodHandles.lookup()
                                    .findVirtual(getClass(), "onNode", type)
                                    .bindTo(this),
                            FunctionDescriptor.of(JAVA_BOOLEAN, JAVA_LONG, JAVA_BOOLEAN, JAVA_LONG),
                            arena);
        } catch (ReflectiveOperationException e) {
            throw new LinkageError("the evaluation callback method was not found", e);
        }
    }
}
