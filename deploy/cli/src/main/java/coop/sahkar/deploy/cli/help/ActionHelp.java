package coop.sahkar.deploy.cli.help;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Describes a constant of the enum that is a command's first parameter, such as {@code rm} in
 * {@code sahkar models rm}. Its examples are those of the command's footer that use it.
 */
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.FIELD)
public @interface ActionHelp {
    /** A one-line summary, and any further paragraphs. */
    String[] value();

    /** The parameters after the action, as the synopsis shows them. */
    String parameters() default "";

    /** The options that concern this action, separated by spaces. */
    String options() default "";

    /** Other names of the action, whose constants have no annotation. */
    String[] aliases() default {};
}
