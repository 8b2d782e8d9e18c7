package coop.sahkar.deploy.e2e;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.Order;
import org.junit.jupiter.api.parallel.ResourceLock;

/**
 * Marks a test that adds network interfaces to this machine. Such tests run one after another, and
 * never beside one that {@link UsesBrowser}. They start first, so that other tests run beside them.
 *
 * <p>Mark the class, unless the method runs only in the campaign. A method that waits for the lock
 * gives up its slot, and JUnit starts the queued classes before it resumes. Its class's pool keeps
 * running meanwhile, and the wait counts as that class's time.
 */
@Target({ElementType.TYPE, ElementType.METHOD})
@Retention(RetentionPolicy.RUNTIME)
@ResourceLock(ChangesHostNetwork.RESOURCE)
@Order(1)
public @interface ChangesHostNetwork {
    String RESOURCE = "host network";
}
