package coop.sahkar.deploy.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import coop.sahkar.testing.SystemStage;
import java.time.Duration;
import org.junit.jupiter.api.Test;

/** Four members take control of their pool's policy and change it by vote, using the CLI. */
@SystemStage
class VoteIT extends WithPool {
    private static final String PRICE = "ledger.answer_price_micros";

    /** The interval at which the leader counts votes. */
    private static final Duration COUNTED_WITHIN = Duration.ofSeconds(1);

    private String asha = "";
    private String bela = "";
    private String chen = "";
    private String dev = "";

    @Override
    void populate(InProcessPool empty) {
        asha = empty.createKey("asha");
        bela = empty.createKey("bela");
        chen = empty.createKey("chen");
        dev = empty.createKey("dev");
        assertThat(empty.run("policy", "set", "votes.members_decide=on"))
                .contains("votes.members_decide=on");
        empty.time().pause();
    }

    @Test
    void membersDecideAboutThePolicy() {
        assertThat(pool().fails("policy", "set", PRICE + "=5"))
                .contains("the members of this pool decide");
        assertThat(pool().fails("vote", "propose", "--why", "cheaper", PRICE + "=5"))
                .contains("each with their own key");

        String id =
                pool().run(
                                "vote",
                                "propose",
                                "--why",
                                "so that more can ask",
                                "--key",
                                asha,
                                PRICE + "=5")
                        .strip();
        assertThat(pool().run("vote", "yes", id, "--key", asha)).contains("1 for it");
        assertThat(pool().run("vote", "no", id, "--key", bela)).contains("1 against");
        assertThat(pool().run("vote")).contains(id, "open", "so that more can ask");
        assertThat(pool().run("vote", "show", id))
                .contains("so that more can ask", PRICE + "=5", "open until", "1 for it");
        assertThat(pool().fails("vote", "show", "p-0")).contains("'sahkar vote' lists them");
        assertThat(pool().run("vote", "yes", id, "--key", chen)).contains("2 for it");
        assertThat(pool().run("vote", "yes", id, "--key", dev)).contains("3 for it");
        pool().time().advance(COUNTED_WITHIN);
        assertThat(pool().run("vote", "show", id)).contains("adopted");
        assertThat(pool().run("policy").lines()).contains(PRICE + "=5", "votes.members_decide=on");
    }

    @Test
    void aProposalWithoutEveryVoteIsDecidedAtItsDeadline() {
        String change = "tiers.member.requests_per_minute=60";
        String lonely =
                pool().run("vote", "propose", "--why", "closed", "--key", asha, "anonymous=off")
                        .strip();
        pool().run("vote", "yes", lonely, "--key", asha);
        String id = pool().run("vote", "propose", "--why", "fairer", "--key", bela, change).strip();
        pool().run("vote", "yes", id, "--key", asha);
        pool().run("vote", "no", id, "--key", chen);
        pool().run("vote", "yes", id, "--key", bela);

        pool().time().jump(Duration.ofDays(3).minusMillis(1));
        assertThat(pool().run("vote", "show", id)).contains("open until");
        assertThat(pool().run("policy").lines()).doesNotContain(change);

        pool().time().advance(COUNTED_WITHIN);
        assertThat(pool().run("vote", "show", id)).contains("adopted");
        assertThat(pool().run("policy").lines()).contains(change);
        assertThat(pool().run("vote", "show", lonely)).contains("no quorum");
    }
}
