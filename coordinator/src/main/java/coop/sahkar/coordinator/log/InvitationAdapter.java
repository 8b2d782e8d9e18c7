package coop.sahkar.coordinator.log;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.state.command.Command.SignUp;
import coop.sahkar.governance.Invitation;
import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.proto.v1.InvitationEntry;
import coop.sahkar.proto.v1.SignUpEntry;
import java.util.HexFormat;

/** Converts invitations and sign-ups to and from protobuf. */
final class InvitationAdapter {
    private InvitationAdapter() {}

    static InvitationEntry write(Invitation invitation) {
        return InvitationEntry.newBuilder()
                .setId(invitation.id())
                .setHash(hash(invitation.hash()))
                .setCreatedBy(invitation.createdBy())
                .setRole(AccountAdapter.write(invitation.role()))
                .setUsesLeft(invitation.usesLeft())
                .setCreatedAtMillis(invitation.createdAtMillis())
                .setExpiresAtMillis(invitation.expiresAtMillis())
                .setRevoked(invitation.revoked())
                .build();
    }

    static Invitation read(InvitationEntry entry) {
        return new Invitation(
                entry.getId(),
                hash(entry.getHash()),
                entry.getCreatedBy(),
                AccountAdapter.role(entry.getRole()),
                entry.getUsesLeft(),
                entry.getCreatedAtMillis(),
                entry.getExpiresAtMillis(),
                entry.getRevoked());
    }

    static SignUpEntry write(SignUp signUp) {
        return SignUpEntry.newBuilder()
                .setInvitationHash(hash(signUp.invitationHash()))
                .setAccountId(signUp.accountId())
                .setName(signUp.name())
                .setKeyId(signUp.keyId())
                .setKeyHash(hash(signUp.keyHash()))
                .setSigningKey(signUp.signingKey().map(SigningKey::encoded).orElse(""))
                .setAtMillis(signUp.atMillis())
                .setNetworkHash(signUp.networkHash())
                .setRecoveryHash(signUp.recoveryHash())
                .build();
    }

    static SignUp read(SignUpEntry entry) {
        return new SignUp(
                hash(entry.getInvitationHash()),
                entry.getAccountId(),
                entry.getName(),
                entry.getKeyId(),
                hash(entry.getKeyHash()),
                entry.getAtMillis(),
                GovernanceAdapter.optionalKey(entry.getSigningKey()),
                entry.getNetworkHash(),
                entry.getRecoveryHash());
    }

    private static ByteString hash(String hex) {
        return ByteString.copyFrom(HexFormat.of().parseHex(hex));
    }

    private static String hash(ByteString bytes) {
        return HexFormat.of().formatHex(bytes.toByteArray());
    }
}
