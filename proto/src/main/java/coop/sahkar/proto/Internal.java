package coop.sahkar.proto;

import java.lang.annotation.Documented;
import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;

/**
 * Marks code that is public only so that Sahkar's modules can share it. Other programs should not
 * use it: it may change or disappear in any release.
 *
 * <p>On a type, the mark covers its members and nested types. On a package, it covers that
 * package's types, but not its subpackages. Whatever release 0.4.0 or a later one published without
 * this mark stays compatible with that release.
 */
@Documented
@Retention(RetentionPolicy.CLASS)
@Target({
    ElementType.TYPE,
    ElementType.METHOD,
    ElementType.CONSTRUCTOR,
    ElementType.FIELD,
    ElementType.PACKAGE
})
public @interface Internal {}
