package coop.sahkar.coordinator.accounts;

import static org.assertj.core.api.Assertions.assertThat;

import com.google.common.net.InetAddresses;
import coop.sahkar.base.ApiKeyFormat;
import coop.sahkar.coordinator.log.CommandCodec;
import coop.sahkar.coordinator.log.SnapshotCodec;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.ManageAccounts.Kind;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.DonorProfile.Field;
import coop.sahkar.governance.Moderation;
import java.io.ByteArrayInputStream;
import java.io.IOException;
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.LinkedHashSet;
import java.util.List;
import java.util.Optional;
import java.util.Random;
import java.util.Set;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** Applies seeded commands on people, valid or not, through the log's format. */
class ModerationPropertyTest extends OpenPoolFixture {
    private static final int STEPS = 400;

    private final Random random = new Random(94);

    @Test
    void theStateStaysConsistentAndSurvivesItsSnapshot() throws IOException {
        Set<Class<?>> accepted = new LinkedHashSet<>();
        member("asha");
        for (int step = 0; step < STEPS; step++) {
            addGuest(step);
            LoggedCommand logged = new LoggedCommand(new CommandId(1, step), command());
            assertThat(CommandCodec.read(ByteBuffer.wrap(CommandCodec.write(logged))))
                    .isEqualTo(logged);
            PoolState before = log.state();

            if (log.propose(logged.command()).isEmpty()) {
                accepted.add(logged.command().getClass());
            } else {
                assertThat(log.state().accounts()).isEqualTo(before.accounts());
                assertThat(log.state().governance()).isEqualTo(before.governance());
            }

            checkInvariants(log.state());
            time.advance(Duration.ofDays(random.nextInt(3)));
        }
        assertThat(accepted)
                .containsExactlyInAnyOrderElementsOf(
                        Stream.concat(
                                        Stream.of(
                                                Command.OfModeration.class
                                                        .getPermittedSubclasses()),
                                        Stream.of(Command.SetProfileField.class))
                                .toList());
        assertThat(SnapshotCodec.read(new ByteArrayInputStream(SnapshotCodec.write(log.state()))))
                .isEqualTo(log.state());
    }

    private void addGuest(int step) {
        if (step % 4 == 0 && !log.state().accounts().moderation().lockdown().isActive()) {
            Account guest =
                    signups.signUp("guest" + step, "", "", InetAddresses.fromInteger(step))
                            .account();
            lend(guest.name(), "w" + step);
            use(log.state().payerOf(anyAccount().id()), "w" + step);
            apply(new Command.AdvanceRecord(time.unixMillis()));
        }
    }

    private Account anyAccount() {
        List<Account> all = List.copyOf(log.state().accounts().accounts().values());
        return all.get(random.nextInt(all.size()));
    }

    private Command command() {
        long now = time.unixMillis();
        String text = List.of("", "spam", "spam", "two\nlines").get(random.nextInt(4));
        String hash = ApiKeyFormat.hash("hash" + random.nextInt(3));
        Moderation.AddressBlock block =
                new Moderation.AddressBlock(
                        hash, 24, "192.0.2.0/24", text, now, now + Duration.ofDays(50).toMillis());
        Account account = anyAccount();
        return switch (random.nextInt(12)) {
            case 10 -> new Command.SetProfileField(account.id(), Field.PUBLIC_NAME, text, 0);
            case 11 ->
                    new Command.SetProfileField(
                            account.id(), Field.APPLICATION, text, random.nextBoolean() ? now : 0);
            case 0 -> new Command.ExpireGuests(now);
            case 1 ->
                    new Command.RecoverGuest(
                            account.id(),
                            random.nextBoolean() ? hash : account.guest().recoveryHash(),
                            hash,
                            Optional.of(new ApiKey("key-" + now, hash, account.id(), "", now, 0))
                                    .filter(_ -> random.nextBoolean()));
            case 2 -> new Command.BlockAddress(block);
            case 3 -> new Command.UnblockAddress(block.id());
            case 4 -> new Command.SetNotice(text);
            case 5 ->
                    new Command.SetLockdown(
                            new Moderation.Lockdown(now, random.nextBoolean() ? "" : text));
            case 6 ->
                    new Command.ReportResponse(
                            new Moderation.Report(
                                    hash,
                                    hash,
                                    Moderation.Report.Category.SPAM,
                                    List.of(account.id()),
                                    now));
            default ->
                    new Command.ManageAccounts(
                            List.of(Kind.values()).get(random.nextInt(Kind.values().length)),
                            random.nextInt(4) == 0
                                    ? List.of(account.id(), anyAccount().id())
                                    : List.of(account.id()),
                            text,
                            random.nextBoolean() ? 0 : block.untilMillis(),
                            now);
        };
    }

    private static void checkInvariants(PoolState state) {
        AccountRegistry registry = state.accounts();
        assertThat(registry.keys().values())
                .allMatch(key -> registry.accounts().containsKey(key.accountId()));
        assertThat(state.members().nodes().values())
                .allMatch(node ->
                        node.owner().isEmpty() || registry.accounts().containsKey(node.owner()));
        assertThat(state.governance().voters()).isEqualTo(registry.vouchedFor());
        assertThat(state.ledger().sumMicros()).isZero();
        assertThat(state.ledger().accounts().keySet())
                .allMatch(name ->
                        name.equals("commons")
                                || registry.findByRecordName(name)
                                        .filter(account -> account.recordName().equals(name))
                                        .isPresent());
        state.governance()
                .posted()
                .earnedMicros()
                .forEach((name, micros) ->
                        assertThat(state.ledger().account(name).earnedMicros())
                                .isGreaterThanOrEqualTo(micros));
    }
}
