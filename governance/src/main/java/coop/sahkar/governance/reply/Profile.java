package coop.sahkar.governance.reply;

import coop.sahkar.governance.Account;
import coop.sahkar.governance.DonorProfile;
import java.util.Optional;

/**
 * An account's public name and open application. It is a reply of its own, and part of every
 * description of an account.
 */
public record Profile(Optional<String> publicName, Optional<Application> application) {
    /** An application for membership. */
    public record Application(String text, long createdAt, long expiresAt) {}

    public static Profile of(Account account, long nowMillis) {
        DonorProfile profile = account.profile();
        long appliedAt = profile.appliedAtMillis() / 1_000;
        Application application =
                new Application(
                        profile.application(),
                        appliedAt,
                        appliedAt + DonorProfile.APPLICATION_LIFETIME.toSeconds());
        return new Profile(
                ReplyJson.unlessEmpty(profile.publicName()),
                account.isApplicant(nowMillis) ? Optional.of(application) : Optional.empty());
    }
}
