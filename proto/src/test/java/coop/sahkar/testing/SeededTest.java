package coop.sahkar.testing;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.TestTemplate;
import org.junit.jupiter.api.extension.ExtendWith;
import org.junit.jupiter.api.parallel.Execution;
import org.junit.jupiter.api.parallel.ExecutionMode;

/**
 * A test that must pass for every value of its {@code int} parameter. {@code .ci/campaign} runs it
 * with fresh seeds, and {@code -Dsahkar.seed=N} repeats one.
 */
@Target(ElementType.METHOD)
@Retention(RetentionPolicy.RUNTIME)
@TestTemplate
@Tag("seeded")
@Execution(ExecutionMode.SAME_THREAD) // a seed is drawn only when the previous one has finished
@ExtendWith({SeedProvider.class, CampaignDeadline.class})
public @interface SeededTest {
    /** The test's own stage runs the seeds from 1 to this. */
    int fixed() default 0;

    /** {@code -Pcampaign} runs the seeds from 1 to this. */
    int campaign();
}
