package coop.sahkar.coordinator.log;

import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.SetProfileField;
import coop.sahkar.governance.DonorProfile;
import coop.sahkar.governance.DonorProfile.Field;
import coop.sahkar.proto.v1.AccountEntry;
import coop.sahkar.proto.v1.ApplicationEntry;
import coop.sahkar.proto.v1.LogEntry;
import java.util.Optional;

/** Converts an account's profile, and the command that changes it, to and from protobuf. */
final class ProfileAdapter {
    private ProfileAdapter() {}

    static AccountEntry.Builder write(DonorProfile profile, AccountEntry.Builder account) {
        return account.setPublicName(profile.publicName())
                .setApplication(profile.application())
                .setAppliedAtMillis(profile.appliedAtMillis());
    }

    static DonorProfile read(AccountEntry account) {
        return new DonorProfile(
                account.getPublicName(), account.getApplication(), account.getAppliedAtMillis());
    }

    static void write(SetProfileField command, LogEntry.Builder entry) {
        switch (command.field()) {
            case PUBLIC_NAME ->
                    entry.setSetPublicName(EntryAdapter.write(command.accountId(), command.text()));
            case APPLICATION ->
                    entry.setSetApplication(
                            ApplicationEntry.newBuilder()
                                    .setAccountId(command.accountId())
                                    .setText(command.text())
                                    .setAtMillis(command.atMillis()));
        }
    }

    /** Returns empty for an entry of another kind. */
    static Optional<Command> command(LogEntry entry) {
        var name = entry.getSetPublicName();
        var application = entry.getSetApplication();
        return switch (entry.getCommandCase()) {
            case SET_PUBLIC_NAME ->
                    Optional.of(
                            new SetProfileField(
                                    name.getName(), Field.PUBLIC_NAME, name.getText(), 0));
            case SET_APPLICATION ->
                    Optional.of(
                            new SetProfileField(
                                    application.getAccountId(),
                                    Field.APPLICATION,
                                    application.getText(),
                                    application.getAtMillis()));
            default -> Optional.empty();
        };
    }
}
