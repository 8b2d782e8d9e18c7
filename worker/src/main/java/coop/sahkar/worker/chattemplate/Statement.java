package coop.sahkar.worker.chattemplate;

import java.util.List;
import org.jspecify.annotations.Nullable;

/** A statement node of a template's syntax tree. */
sealed interface Statement {
    /** Literal text. */
    record Text(String text) implements Statement {}

    /** {@code {{ value }}} */
    record Print(Expression value) implements Statement {}

    /** {@code if … elif … else}; the last branch may have no test. */
    record If(List<Branch> branches) implements Statement {}

    /** One branch of an {@code if}. */
    record Branch(@Nullable Expression test, List<Statement> body) {}

    /** {@code for target in values if test}; {@code elseBody} runs if there are no items. */
    record For(
            Target target,
            Expression values,
            @Nullable Expression test,
            boolean recursive,
            List<Statement> body,
            List<Statement> elseBody)
            implements Statement {}

    /** {@code set target = value} */
    record Assign(Target target, Expression value) implements Statement {}

    /**
     * {@code set target | filter … endset}
     *
     * @param value an expression over {@link Parser#CAPTURED}, which holds the rendered body
     */
    record AssignBlock(Target target, Expression value, List<Statement> body)
            implements Statement {}

    /** {@code filter … endfilter}; {@code value} as in {@link AssignBlock}. */
    record FilterBlock(Expression value, List<Statement> body) implements Statement {}

    /** {@code macro name(parameters)} */
    record DefineMacro(MacroDefinition macro) implements Statement {}

    /** {@code call(parameters) function(…)}: the body becomes the function's {@code caller}. */
    record CallBlock(MacroDefinition caller, Expression.Call call) implements Statement {}

    /** {@code with a = 1}, and other blocks that open a new scope. */
    record ScopedBlock(List<Assign> bindings, List<Statement> body) implements Statement {}

    /** {@code break} */
    record Break() implements Statement {}

    /** {@code continue} */
    record Continue() implements Statement {}

    /** The name, parameters and body of a macro. */
    record MacroDefinition(String name, List<Parameter> parameters, List<Statement> body) {}

    /** A macro parameter. */
    record Parameter(String name, @Nullable Expression defaultValue) {}

    /** An assignment target. */
    sealed interface Target {
        /** A variable. */
        record Name(String name) implements Target {}

        /** An attribute of a namespace. */
        record Attribute(String namespace, String name) implements Target {}

        /** A tuple of targets to unpack into. */
        record Unpack(List<Target> targets) implements Target {}
    }
}
