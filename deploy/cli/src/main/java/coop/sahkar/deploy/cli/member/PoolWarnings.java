package coop.sahkar.deploy.cli.member;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.deploy.cli.connect.PoolHttp;
import coop.sahkar.deploy.cli.connect.PoolOptions;
import coop.sahkar.deploy.terminal.TerminalText;
import coop.sahkar.governance.reply.AccountReplies.OwnAccount;
import coop.sahkar.governance.reply.PoolReplies.About;
import java.util.ArrayList;
import java.util.List;

/** What a user should read before sending text to a pool. */
public final class PoolWarnings {
    public static final String GUESTS_SERVE =
            "Warning: machines of guests, for whom no member vouches, may serve these requests. Their owners can read, store and alter the text, so write as you would on a public forum.";

    private PoolWarnings() {}

    /**
     * Returns the pool's notice and terms, and the warning for guests, to show before a sign-up.
     */
    public static List<String> beforeSignup(About about, boolean guest) {
        List<String> lines = new ArrayList<>(labelled("Notice", about.notice()));
        lines.addAll(labelled("Terms of use", about.terms()));
        if (guest) {
            lines.add(
                    "Warning: donors, who may be strangers, can read, store and alter your prompts and the responses. Write as you would on a public forum.");
            int idleDays = about.guestIdleDays();
            if (idleDays > 0) {
                lines.add(
                        "A guest's account is deleted after %d days without use."
                                .formatted(idleDays));
            }
        }
        return lines;
    }

    /**
     * Returns the pool's notice, and a warning if guests' workers may serve the caller.
     *
     * @param servedBy the request's own list; empty for the default of the key
     */
    public static List<String> beforeChat(PoolOptions pool, String apiKey, List<String> servedBy) {
        String key = pool.keyOrSaved(apiKey);
        PoolHttp http = pool.http(_ -> key);
        List<String> lines = new ArrayList<>();
        try {
            About about = http.get("/v1/about", About.class);
            lines.addAll(labelled("Notice", about.notice()));
            if (servedBy.isEmpty()
                    ? (key.isEmpty()
                            ? about.guestsServe()
                            : http.get("/v1/account", OwnAccount.class).guestsServe())
                    : servedBy.contains("@anyone")) {
                lines.add(GUESTS_SERVE);
            }
        } catch (CommandFailure _) {
            // The chat reports an unreachable pool or a refused key itself.
        }
        return lines;
    }

    private static List<String> labelled(String label, String text) {
        return text.isEmpty() ? List.of() : List.of(label + ": " + TerminalText.escape(text));
    }
}
