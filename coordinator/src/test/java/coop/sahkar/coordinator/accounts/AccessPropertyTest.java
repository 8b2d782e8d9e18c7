package coop.sahkar.coordinator.accounts;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.net.InetAddresses;
import coop.sahkar.coordinator.accounts.AccountService.RefusedException;
import coop.sahkar.coordinator.accounts.PeopleService.Selection;
import coop.sahkar.coordinator.accounts.SignupService.SignedUp;
import coop.sahkar.coordinator.accounts.SignupService.SignupException;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command.ManageAccounts.Kind;
import coop.sahkar.proto.tls.Transport;
import java.net.InetAddress;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.TreeMap;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Runs seeded actions on accounts, valid or not, as their holders and as operators. */
class AccessPropertyTest extends OpenPoolFixture {
    private static final int STEPS = 300;
    private static final int ACTIONS = 9;

    /** What a person has saved; the code is empty for someone who got a key from an operator. */
    private record Secrets(String key, String code) {}

    private final Map<String, Secrets> saved = new TreeMap<>();
    private final List<InvitationService.Created> links = new ArrayList<>();
    private final InvitationService invitations =
            new InvitationService(accounts, Transport.OPEN, time);
    private Random random = new Random(0);

    @ParameterizedTest
    @ValueSource(ints = {1, 2, 3, 4})
    void refusalsChangeNothingAndNobodyIsLockedOut(int seed) {
        random = new Random(seed);
        createKey(HOST, "asha", "operator", "");
        Set<String> outcomes = new HashSet<>();
        for (int step = 0; step < STEPS; step++) {
            links.add(invitations.create(HOST, "http://pool.test", "guest", 90, 3));
            PoolState before = log.state();
            int action = random.nextInt(ACTIONS);
            try {
                act(action);
                outcomes.add("accepted " + action);
            } catch (RefusedException | SignupException _) {
                outcomes.add("refused " + action);
                assertThat(log.state().accounts()).isEqualTo(before.accounts());
                assertThat(log.state().members()).isEqualTo(before.members());
                assertThat(log.state().governance()).isEqualTo(before.governance());
            }
            assertThat(log.state().accounts().hasOperator()).as("step %d", step).isTrue();
            saved.forEach((name, own) -> assertThat(caller(own.key).name()).isEqualTo(name));
            time.advance(Duration.ofHours(1));
        }
        assertThat(outcomes).as("the outcomes that occurred").hasSizeGreaterThan(ACTIONS + 4);
        for (String name : List.copyOf(saved.keySet())) {
            if (!secrets(name).code.isEmpty()) {
                manage(Kind.REINSTATE, name);
                recover(name);
                assertThat(caller(secrets(name).key).name()).isEqualTo(name);
            }
        }
    }

    private void act(int action) {
        String name = pick(List.copyOf(saved.keySet()));
        String anyName = "person" + (char) ('a' + random.nextInt(12));
        Caller holder = caller(secrets(name).key);
        switch (action) {
            case 0, 1 ->
                    save(signups.signUp(anyName, pick(links).link().fragment(), "", address()));
            case 2 -> recover(name);
            case 3 ->
                    saved.put(
                            name,
                            new Secrets(secrets(name).key, signups.renewRecoveryCode(holder)));
            case 4 ->
                    createKey(
                            holder,
                            anyName,
                            pick(List.of("member", "operator")),
                            pick(List.of("", "guest", "none")));
            case 5 -> {
                // A person who revokes their only key leaves on purpose.
                accounts.revoke(holder, holder.key().orElseThrow().id());
                saved.remove(name);
            }
            case 6 -> manage(new Selection.Named(List.of(name, anyName)));
            case 7 -> manage(new Selection.Named(List.of(name)));
            default ->
                    manage(
                            new Selection.Matching(
                                    PeopleFilter.invited(pick(links).listing().invitation().id())));
        }
    }

    private void manage(Selection selection) {
        Kind action = pick(List.of(Kind.values()));
        String reason = pick(List.of("spam", "spam", "", "x".repeat(501)));
        people.manage(HOST, action, selection, reason, Duration.ZERO).stream()
                .filter(_ -> action == Kind.DELETE)
                .forEach(deleted -> saved.remove(deleted.name()));
    }

    private void createKey(Caller caller, String name, String role, String tier) {
        if (log.state().accounts().findByName(name).isEmpty()) {
            String key =
                    accounts.createKey(caller, name, role, tier, "", Optional.empty()).secret();
            saved.put(name, new Secrets(key, ""));
        }
    }

    private void recover(String name) {
        save(signups.recover(secrets(name).code, address()));
    }

    private Secrets secrets(String name) {
        return Objects.requireNonNull(saved.get(name));
    }

    private void save(SignedUp secrets) {
        saved.put(secrets.account().name(), new Secrets(secrets.key(), secrets.recoveryCode()));
    }

    private InetAddress address() {
        return InetAddresses.fromInteger(random.nextInt());
    }

    private <T> T pick(List<T> choices) {
        return choices.get(random.nextInt(choices.size()));
    }
}
