package coop.sahkar.deploy.e2e;

import java.lang.annotation.ElementType;
import java.lang.annotation.Retention;
import java.lang.annotation.RetentionPolicy;
import java.lang.annotation.Target;
import org.junit.jupiter.api.condition.EnabledIfSystemProperty;

/** For tests that {@code verify} has no time for; it says that it skips them. */
@Target({ElementType.TYPE, ElementType.METHOD})
@Retention(RetentionPolicy.RUNTIME)
@EnabledIfSystemProperty(
        named = "sahkar.campaign",
        matches = "true",
        disabledReason = "only with -Pcampaign")
public @interface CampaignOnly {}
