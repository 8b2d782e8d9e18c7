package coop.sahkar.governance;

import java.time.Duration;

/**
 * What an account's holder has chosen to say. It never enters the public record, so it can be taken
 * back.
 *
 * @param publicName the name under which anyone sees the account's credits; empty for none
 * @param application the text of a guest's application for membership
 * @param appliedAtMillis the Unix time of that application; 0 if there is none
 */
public record DonorProfile(String publicName, String application, long appliedAtMillis) {
    /**
     * What a holder sets with a POST and removes with a DELETE. Routes, access and the command
     * follow from a row.
     */
    public enum Field {
        PUBLIC_NAME("/v1/account/public-name", "name", false),
        APPLICATION("/v1/account/application", "text", true);

        private final String path;
        private final String parameter;
        private final boolean dated;

        Field(String path, String parameter, boolean dated) {
            this.path = path;
            this.parameter = parameter;
            this.dated = dated;
        }

        public String path() {
            return path;
        }

        /** The name of its text in the request's body. */
        public String parameter() {
            return parameter;
        }

        /** True if it is set by its time, so that its text may be empty. */
        public boolean isDated() {
            return dated;
        }
    }

    public static final DonorProfile NONE = new DonorProfile("", "", 0);

    public static final int MAX_PUBLIC_NAME_CHARS = 40;

    /** An application lapses, so that nobody has to decline it. */
    public static final Duration APPLICATION_LIFETIME = Duration.ofDays(30);

    public boolean isApplying(long nowMillis) {
        return appliedAtMillis > 0 && nowMillis - appliedAtMillis < APPLICATION_LIFETIME.toMillis();
    }

    public DonorProfile withPublicName(String name) {
        return new DonorProfile(name, application, appliedAtMillis);
    }

    public DonorProfile withApplication(String text, long atMillis) {
        return new DonorProfile(publicName, text, atMillis);
    }
}
