package coop.sahkar.coordinator.state.command;

import java.util.Optional;

/** Creates a {@link Command.SignUp} with defaults for the fields that a test does not need. */
public final class SignUpFixture {
    private SignUpFixture() {}

    public static Command.SignUp of(
            String invitationHash,
            String accountId,
            String name,
            String keyId,
            String keyHash,
            long atMillis) {
        return new Command.SignUp(
                invitationHash,
                accountId,
                name,
                keyId,
                keyHash,
                atMillis,
                Optional.empty(),
                "",
                "");
    }
}
