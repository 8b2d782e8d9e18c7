package coop.sahkar.deploy.cli.member;

import coop.sahkar.base.process.CommandFailure;
import coop.sahkar.deploy.cli.connect.PoolHttp;
import coop.sahkar.deploy.cli.connect.PoolOptions;
import coop.sahkar.governance.reply.MemberReplies.MemberInfo;
import coop.sahkar.governance.reply.MemberReplies.ProposalList;
import java.util.ArrayList;
import java.util.List;

/** Reminds a member of open proposals, and warns of a pending replacement of their signing keys. */
public final class MemberNotices {
    private MemberNotices() {}

    /**
     * Returns the notices for an API key, or else for the saved account; none if the pool does not
     * provide them.
     */
    public static List<String> fetch(PoolOptions pool, String apiKey) {
        String key = pool.keyOrSaved(apiKey);
        return key.isEmpty() ? List.of() : fetch(pool.http(_ -> key));
    }

    static List<String> fetch(PoolHttp pool) {
        List<String> notices = new ArrayList<>();
        try {
            long open =
                    pool.get("/v1/proposals", ProposalList.class).data().stream()
                            .filter(proposal -> proposal.mayVote() && proposal.ownVote().isEmpty())
                            .count();
            if (open > 0) {
                notices.add(
                        "%s your vote; see 'sahkar vote'."
                                .formatted(
                                        open == 1
                                                ? "1 proposal awaits"
                                                : open + " proposals await"));
            }
            MemberInfo member = Standings.fetch(pool).standing().member();
            Standings.replacementTime(member)
                    .ifPresent(time -> notices.add(replacement(member, time)));
        } catch (CommandFailure _) {
            // An unreachable pool or a key without an account must not fail the user's command.
        }
        return notices;
    }

    private static String replacement(MemberInfo member, String time) {
        return Standings.approvalSubject(member)
                        .map(subject ->
                                "Your signing keys will be replaced if the members approve, no earlier than %s, because another account issued the request's API key. Ask a member to run 'sahkar vote propose --reason TEXT --approve-key %s'."
                                        .formatted(time, subject))
                        .orElse("Your signing keys will be replaced at %s.".formatted(time))
                + " If you did not request the replacement, run 'sahkar member cancel-replacement'.";
    }
}
