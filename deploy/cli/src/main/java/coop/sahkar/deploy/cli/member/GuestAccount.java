package coop.sahkar.deploy.cli.member;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.base.process.ExitCode;
import coop.sahkar.deploy.cli.connect.PoolHttp;
import coop.sahkar.deploy.terminal.TerminalText;
import coop.sahkar.governance.reply.AccountReplies.OwnAccount;
import coop.sahkar.governance.reply.SignupReplies.NewRecoveryCode;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;

/** The caller's account, if it is a guest's, as {@code GET /v1/account} reports it. */
record GuestAccount(OwnAccount account) {
    private static final String PATH = "/v1/account";

    /** Empty for other callers, and for a refused key, which the next request reports. */
    static Optional<GuestAccount> fetch(PoolHttp pool) {
        try {
            return Optional.of(pool.get(PATH, OwnAccount.class))
                    .filter(own -> own.role().equals(Optional.of("guest")))
                    .map(GuestAccount::new);
        } catch (CommandFailure failure) {
            if (PoolHttp.ApiError.codeOf(failure).isEmpty()) {
                throw failure;
            }
            return Optional.empty();
        }
    }

    /** Creates a recovery code, which replaces the earlier one. */
    static String createRecoveryCode(PoolHttp pool) {
        return pool.post(PATH + "/recovery-code", Map.of(), NewRecoveryCode.class).recoveryCode();
    }

    static void delete(PoolHttp pool) {
        pool.delete(PATH);
    }

    String name() {
        return TerminalText.escape(account.account().orElse(""));
    }

    String describe() {
        List<String> lines = new ArrayList<>();
        lines.add(
                name()
                        + " is a guest, and has no vote; an operator or a vote can admit you as a member.");
        Optional.ofNullable(account.profile()).map(OwnProfile::application).ifPresent(lines::add);
        account.suspension()
                .ifPresent(reason ->
                        lines.add("The account is suspended: " + TerminalText.escape(reason)));
        if (!account.hasRecoveryCode()) {
            lines.add("You have no recovery code; create one with 'sahkar member recovery-code'.");
        }
        return String.join("\n", lines);
    }

    CommandFailure notAMember(String command) {
        return new CommandFailure(
                ExitCode.FAILED,
                "'%s' is for members, and %s is a guest; ask an operator to admit you."
                        .formatted(command, name()));
    }
}
