package coop.sahkar.coordinator.gateway.core;

import com.linecorp.armeria.common.HttpResponse;
import coop.sahkar.proto.v1.ModelStatus;
import java.time.Instant;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.util.Locale;

/** The {@code Sunset} header (RFC 8594), which warns clients that a model will be withdrawn. */
public final class Sunset {
    /** The header; its value is an HTTP date. */
    public static final String HEADER = "sunset";

    private static final DateTimeFormatter HTTP_DATE =
            DateTimeFormatter.ofPattern("EEE, dd MMM yyyy HH:mm:ss 'GMT'", Locale.ENGLISH)
                    .withZone(ZoneOffset.UTC);

    private Sunset() {}

    /**
     * Adds the header if a withdrawal is scheduled.
     *
     * @param sunsetAtMillis the Unix time of the withdrawal; 0 if none is scheduled
     */
    public static HttpResponse addHeader(HttpResponse response, long sunsetAtMillis) {
        return sunsetAtMillis == 0
                ? response
                : response.mapHeaders(headers ->
                        headers.withMutations(
                                builder -> builder.set(HEADER, httpDate(sunsetAtMillis))));
    }

    /** True if the model accepts no more requests; its last generations may still be running. */
    public static boolean isPast(ModelStatus model, long unixMillis) {
        return model.getGoneAtMillis() != 0 && model.getGoneAtMillis() <= unixMillis;
    }

    static String httpDate(long unixMillis) {
        return HTTP_DATE.format(Instant.ofEpochMilli(unixMillis));
    }
}
