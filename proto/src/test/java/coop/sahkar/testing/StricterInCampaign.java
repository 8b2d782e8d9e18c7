package coop.sahkar.testing;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.extension.ExtendWith;

/**
 * Selects a test class for the campaign ({@code -Pcampaign}) in addition to its own stage, because
 * it uses more seeds or faults there, or asserts time limits.
 */
@Target(ElementType.TYPE)
@Retention(RetentionPolicy.RUNTIME)
@Tag("stricter")
@ExtendWith(CampaignDeadline.class)
public @interface StricterInCampaign {}
