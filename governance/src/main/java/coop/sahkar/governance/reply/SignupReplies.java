package coop.sahkar.governance.reply;

import static com.fasterxml.jackson.annotation.JsonInclude.Include.NON_ABSENT;

import com.fasterxml.jackson.annotation.JsonInclude;
import com.fasterxml.jackson.annotation.JsonUnwrapped;
import java.util.List;
import java.util.Optional;

/** The replies about invitations, sign-up and a guest's recovery. */
public final class SignupReplies {
    private SignupReplies() {}

    /** An entry of {@code /v1/invitations}. */
    public record InvitationInfo(
            String object,
            String id,
            Optional<String> createdBy,
            String role,
            long expiresAt,
            int usesLeft,
            String state) {}

    /** {@code POST /v1/invitations}. */
    public record NewInvitation(
            @JsonUnwrapped InvitationInfo invitation, String link, List<String> qr) {}

    /** {@code POST /v1/signup/check}. */
    public record InvitationCheck(Optional<String> invitedBy, String role, long expiresAt) {}

    /** {@code POST /v1/signup} and {@code /v1/signup/recover}. */
    public record AccountAccess(
            String account,
            String role,
            String key,
            @JsonInclude(NON_ABSENT) Optional<String> recoveryCode) {
        @Override
        public String toString() {
            return "the access of " + account;
        }
    }

    /** {@code POST /v1/account/recovery-code}. */
    public record NewRecoveryCode(String recoveryCode) {}
}
