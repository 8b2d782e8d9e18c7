package coop.sahkar.deploy.cli.help;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * The options that a command's {@code --help} shows, in order and separated by spaces; the others
 * need {@code --help-all}. Without this annotation, it shows all but those that most commands have.
 */
@Retention(RetentionPolicy.RUNTIME)
@Target(ElementType.TYPE)
public @interface CommonOptions {
    String value();
}
