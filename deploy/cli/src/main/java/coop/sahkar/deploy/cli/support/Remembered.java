package coop.sahkar.deploy.cli.support;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/** How {@link SavedOptions} treats an option, or all options of a class; most need none. */
@Retention(RetentionPolicy.RUNTIME)
@Target({ElementType.FIELD, ElementType.TYPE})
public @interface Remembered {
    /** Where an option's value is stored. */
    enum Store {
        /** In the options file. */
        OPTIONS,
        /** In node state that also changes in other ways, such as bound addresses and limits. */
        STATE,
        /** In what the first start creates, such as the node's identity; it cannot be unset. */
        FIRST_START
    }

    Store in() default Store.OPTIONS;

    /**
     * For {@link Store#STATE}, the value that {@code --unset} gives the option. If it is empty, the
     * command checks {@link SavedOptions#isUnset} itself.
     */
    String reset() default "";

    /** The options that are forgotten when this one is given. */
    String[] replaces() default {};

    /** The option whose change makes this one's saved value obsolete. */
    String dependsOn() default "";

    /** Whether the value may hold a credential, and so is never printed. */
    boolean secret() default false;
}
