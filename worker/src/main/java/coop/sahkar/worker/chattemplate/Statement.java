package coop.sahkar.worker.chattemplate;

import java.util.List;
import org.jspecify.annotations.Nullable;

/** What writes text, sets names, or decides what does. */
sealed interface Statement {
    /** Text as it stands. */
    record Text(String text) implements Statement {}

    /** {@code {{ value }}} */
    record Print(Expression value) implements Statement {}

    /** {@code if … elif … else}; the last branch may have no test. */
    record If(List<Branch> branches) implements Statement {}

    /** One of the ways an {@code if} may go. */
    record Branch(@Nullable Expression test, List<Statement> body) {}

    /** {@code for target in values if test}; {@code otherwise} where there was nothing. */
    record For(
            Target target,
            Expression values,
            @Nullable Expression test,
            boolean recursive,
            List<Statement> body,
            List<Statement> otherwise)
            implements Statement {}

    /** {@code set target = value} */
    record Assign(Target target, Expression value) implements Statement {}

    /**
     * {@code set target | filter … endset}
     *
     * @param value made of what {@link Parser#CAPTURED} stands for: the text within
     */
    record AssignBlock(Target target, Expression value, List<Statement> body)
            implements Statement {}

    /** {@code filter … endfilter}; {@code value} as in {@link AssignBlock}. */
    record FilterBlock(Expression value, List<Statement> body) implements Statement {}

    /** {@code macro name(parameters)} */
    record DefineMacro(MacroDefinition macro) implements Statement {}

    /** {@code call(parameters) function(…)}: what stands within is its {@code caller}. */
    record CallBlock(MacroDefinition caller, Expression.Call call) implements Statement {}

    /** {@code with a = 1}, and other blocks whose names end with them. */
    record ScopedBlock(List<Assign> names, List<Statement> body) implements Statement {}

    /** {@code break} */
    record Break() implements Statement {}

    /** {@code continue} */
    record Continue() implements Statement {}

    /** A body that can be called. */
    record MacroDefinition(String name, List<Parameter> parameters, List<Statement> body) {}

    /** What a macro may be given. */
    record Parameter(String name, @Nullable Expression otherwise) {}

    /** What can be set. */
    sealed interface Target {
        /** A name. */
        record Name(String name) implements Target {}

        /** An attribute of a namespace. */
        record Attribute(String namespace, String name) implements Target {}

        /** Several at once. */
        record Unpack(List<Target> targets) implements Target {}
    }
}
