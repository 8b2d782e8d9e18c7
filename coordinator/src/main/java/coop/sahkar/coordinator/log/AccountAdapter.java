package coop.sahkar.coordinator.log;

import com.google.protobuf.ByteString;
import coop.sahkar.coordinator.state.command.Command.ChangeAccount;
import coop.sahkar.coordinator.state.command.Command.ChangePolicy;
import coop.sahkar.coordinator.state.command.Command.RevokeKey;
import coop.sahkar.coordinator.state.command.Command.Setting;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.AccountRegistry;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.DailyUsage;
import coop.sahkar.governance.GuestDetails;
import coop.sahkar.governance.GuestPolicy;
import coop.sahkar.governance.Invitation;
import coop.sahkar.governance.ModelPolicy;
import coop.sahkar.governance.Moderation;
import coop.sahkar.governance.PoolProfile;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.Tier;
import coop.sahkar.proto.v1.AccessEntry;
import coop.sahkar.proto.v1.AccountChangeEntry;
import coop.sahkar.proto.v1.AccountEntry;
import coop.sahkar.proto.v1.AccountTokensEntry;
import coop.sahkar.proto.v1.ApiKeyEntry;
import coop.sahkar.proto.v1.DayUsageEntry;
import coop.sahkar.proto.v1.NamedTextEntry;
import coop.sahkar.proto.v1.PolicyChangeEntry;
import coop.sahkar.proto.v1.PoolSnapshot;
import coop.sahkar.proto.v1.RevocationEntry;
import coop.sahkar.proto.v1.SettingEntry;
import coop.sahkar.proto.v1.TierEntry;
import java.util.HexFormat;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * Converts accounts, API keys and tiers to and from protobuf. Role numbers are part of the log
 * format.
 */
final class AccountAdapter {
    private AccountAdapter() {}

    static AccountEntry write(Account a) {
        return ProfileAdapter.write(a.profile(), AccountEntry.newBuilder())
                .setId(a.id())
                .setName(a.name())
                .setRole(write(a.role()))
                .setTier(a.tier())
                .setCreatedAtMillis(a.createdAtMillis())
                .setSignedUp(a.signedUp())
                .setSuspension(a.suspension())
                .setPseudonymous(a.guest().pseudonymous())
                .setInvitationId(a.guest().invitationId())
                .setNetworkHash(a.guest().networkHash())
                .setRecoveryHash(a.guest().recoveryHash())
                .setActiveDay(a.guest().activeDay())
                .build();
    }

    static Account read(AccountEntry a) {
        return new Account(
                a.getId(),
                a.getName(),
                role(a.getRole()),
                a.getTier(),
                a.getCreatedAtMillis(),
                a.getSignedUp(),
                a.getSuspension(),
                new GuestDetails(
                        a.getPseudonymous(),
                        a.getInvitationId(),
                        a.getNetworkHash(),
                        a.getRecoveryHash(),
                        a.getActiveDay()),
                ProfileAdapter.read(a));
    }

    static int write(Role role) {
        return switch (role) {
            case OPERATOR -> 1;
            case MEMBER -> 2;
            case SERVICE -> 3;
            case GUEST -> 4;
        };
    }

    static Role role(int number) {
        return switch (number) {
            case 1 -> Role.OPERATOR;
            case 2 -> Role.MEMBER;
            case 3 -> Role.SERVICE;
            case 4 -> Role.GUEST;
            default -> throw new LogFormatException("an account has the unknown role " + number);
        };
    }

    static AccountChangeEntry write(ChangeAccount c) {
        return AccountChangeEntry.newBuilder()
                .setId(c.id())
                .setName(c.name())
                .setRole(c.role().map(AccountAdapter::write).orElse(0))
                .setTier(c.tier())
                .setAtMillis(c.atMillis())
                .build();
    }

    static ChangeAccount read(AccountChangeEntry c) {
        return new ChangeAccount(
                c.getId(),
                c.getName(),
                c.getRole() == 0 ? Optional.empty() : Optional.of(role(c.getRole())),
                c.getTier(),
                c.getAtMillis());
    }

    static PolicyChangeEntry write(ChangePolicy c) {
        PolicyChangeEntry.Builder entry = PolicyChangeEntry.newBuilder();
        c.settings().forEach(setting -> entry.addSettings(write(setting)));
        c.expected().forEach(setting -> entry.addExpected(write(setting)));
        return entry.build();
    }

    static ChangePolicy read(PolicyChangeEntry c) {
        return new ChangePolicy(
                c.getSettingsList().stream().map(AccountAdapter::read).toList(),
                c.getExpectedList().stream().map(AccountAdapter::read).toList());
    }

    private static SettingEntry write(Setting s) {
        return SettingEntry.newBuilder().setName(s.name()).setValue(s.value()).build();
    }

    private static Setting read(SettingEntry s) {
        return new Setting(s.getName(), s.getValue());
    }

    static ApiKeyEntry write(ApiKey k) {
        return ApiKeyEntry.newBuilder()
                .setId(k.id())
                .setHash(ByteString.copyFrom(HexFormat.of().parseHex(k.hash())))
                .setAccountId(k.accountId())
                .setLabel(k.label())
                .setCreatedAtMillis(k.createdAtMillis())
                .setRevokedAtMillis(k.revokedAtMillis())
                .setRole(k.role().map(AccountAdapter::write).orElse(0))
                .setIssuedBy(k.issuedBy())
                .addAllServedBy(k.servedBy())
                .addAllIssuers(k.issuers())
                .build();
    }

    static ApiKey read(ApiKeyEntry k) {
        return new ApiKey(
                k.getId(),
                HexFormat.of().formatHex(k.getHash().toByteArray()),
                k.getAccountId(),
                k.getLabel(),
                k.getCreatedAtMillis(),
                k.getRevokedAtMillis(),
                k.getRole() == 0 ? Optional.empty() : Optional.of(role(k.getRole())),
                k.getIssuedBy(),
                k.getServedByList(),
                k.getIssuersList());
    }

    static RevocationEntry write(RevokeKey c) {
        return RevocationEntry.newBuilder().setKeyId(c.keyId()).setAtMillis(c.atMillis()).build();
    }

    static RevokeKey read(RevocationEntry r) {
        return new RevokeKey(r.getKeyId(), r.getAtMillis());
    }

    static AccessEntry write(AccessPolicy access) {
        AccessEntry.Builder entry =
                AccessEntry.newBuilder()
                        .setAnonymous(access.anonymous())
                        .setMembersInvite(access.membersInvite())
                        .setOpenSignup(access.openSignup())
                        .setAboutName(access.profile().name())
                        .setAboutDescription(access.profile().description())
                        .setAboutContact(access.profile().contact())
                        .setAboutTerms(access.profile().terms())
                        .setGuestsNeedConsent(access.guests().needConsent())
                        .setGuestsTokensPerDay(access.guests().tokensPerDay())
                        .setGuestsIdleDays(access.guests().idleDays())
                        .setMinKeepAliveSeconds(access.models().minKeepAliveSeconds());
        access.models()
                .aliases()
                .forEach((alias, models) ->
                        entry.addAliases(EntryAdapter.write(alias, String.join(",", models))));
        if (access.flexPercent() != AccessPolicy.DEFAULT_FLEX_PERCENT) {
            entry.setFlexPercent(access.flexPercent());
        }
        if (access.guestMachines() != AccessPolicy.DEFAULT_GUEST_MACHINES) {
            entry.setGuestMachines(access.guestMachines());
        }
        access.tiers()
                .values()
                .forEach(t ->
                        entry.addTiers(
                                TierEntry.newBuilder()
                                        .setName(t.name())
                                        .setRequestsPerMinute(t.requestsPerMinute())
                                        .setTokensPerMinute(t.tokensPerMinute())
                                        .setTokensPerDay(t.tokensPerDay())
                                        .setConcurrentSessions(t.concurrentSessions())
                                        .setContextTokens(t.contextTokens())));
        return entry.build();
    }

    static AccessPolicy read(AccessEntry entry) {
        SortedMap<String, Tier> tiers = new TreeMap<>();
        for (TierEntry t : entry.getTiersList()) {
            tiers.put(
                    t.getName(),
                    new Tier(
                            t.getName(),
                            t.getRequestsPerMinute(),
                            t.getTokensPerMinute(),
                            t.getTokensPerDay(),
                            t.getConcurrentSessions(),
                            t.getContextTokens()));
        }
        ModelPolicy models = new ModelPolicy(new TreeMap<>(), entry.getMinKeepAliveSeconds());
        for (NamedTextEntry alias : entry.getAliasesList()) {
            models = models.withAlias(alias.getName(), alias.getText());
        }
        return new AccessPolicy(entry.getAnonymous(), tiers)
                .withModels(models)
                .withFlexPercent(
                        entry.hasFlexPercent()
                                ? entry.getFlexPercent()
                                : AccessPolicy.DEFAULT_FLEX_PERCENT)
                .withMembersInvite(entry.getMembersInvite())
                .withOpenSignup(entry.getOpenSignup())
                .withGuests(
                        new GuestPolicy(
                                entry.getGuestsNeedConsent(),
                                entry.getGuestsTokensPerDay(),
                                entry.getGuestsIdleDays()))
                .withGuestMachines(
                        entry.hasGuestMachines()
                                ? entry.getGuestMachines()
                                : AccessPolicy.DEFAULT_GUEST_MACHINES)
                .withProfile(
                        PoolProfile.EMPTY
                                .withName(entry.getAboutName())
                                .withDescription(entry.getAboutDescription())
                                .withContact(entry.getAboutContact())
                                .withTerms(entry.getAboutTerms()));
    }

    static DayUsageEntry write(DailyUsage usage) {
        DayUsageEntry.Builder entry = DayUsageEntry.newBuilder().setDay(usage.day());
        usage.tokens()
                .forEach((account, tokens) ->
                        entry.addAccounts(
                                AccountTokensEntry.newBuilder()
                                        .setAccountId(account)
                                        .setTokens(tokens)));
        return entry.build();
    }

    static DailyUsage read(DayUsageEntry entry) {
        SortedMap<String, Long> tokens = new TreeMap<>();
        entry.getAccountsList()
                .forEach(account -> tokens.put(account.getAccountId(), account.getTokens()));
        return new DailyUsage(entry.getDay(), tokens);
    }

    static void write(AccountRegistry registry, PoolSnapshot.Builder snapshot) {
        snapshot.setAccess(write(registry.access())).setDayUsage(write(registry.dayUsage()));
        if (!registry.moderation().equals(Moderation.NONE)) {
            snapshot.setModeration(ModerationAdapter.write(registry.moderation()));
        }
        registry.accounts().values().forEach(a -> snapshot.addAccounts(write(a)));
        registry.keys().values().forEach(k -> snapshot.addApiKeys(write(k)));
        registry.invitations()
                .values()
                .forEach(i -> snapshot.addInvitations(InvitationAdapter.write(i)));
    }

    /**
     * Reads the accounts. Snapshots from releases without accounts get the default, open access.
     */
    static AccountRegistry read(PoolSnapshot snapshot) {
        SortedMap<String, Account> accounts = new TreeMap<>();
        snapshot.getAccountsList().forEach(a -> accounts.put(a.getId(), read(a)));
        SortedMap<String, ApiKey> keys = new TreeMap<>();
        snapshot.getApiKeysList().stream()
                .map(AccountAdapter::read)
                .forEach(k -> keys.put(k.hash(), k));
        AccessPolicy access =
                snapshot.hasAccess() ? read(snapshot.getAccess()) : AccessPolicy.DEFAULT;
        SortedMap<String, Invitation> invitations = new TreeMap<>();
        snapshot.getInvitationsList().stream()
                .map(InvitationAdapter::read)
                .forEach(i -> invitations.put(i.hash(), i));
        return new AccountRegistry(
                access,
                accounts,
                keys,
                read(snapshot.getDayUsage()),
                invitations,
                ModerationAdapter.read(snapshot.getModeration()));
    }
}
