package coop.sahkar.coordinator.state.rules;

import coop.sahkar.coordinator.state.FeatureLevel;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.coordinator.state.Refusal.Reason;
import coop.sahkar.coordinator.state.command.Command.NameDevice;
import coop.sahkar.coordinator.state.rules.RecordEntry.EntryType;
import coop.sahkar.coordinator.state.rules.SigningKeyRules.Signed;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.vote.DeviceDetails;
import coop.sahkar.governance.vote.DeviceLabels;
import coop.sahkar.governance.vote.DeviceLabels.Kind;
import coop.sahkar.governance.vote.Member;
import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.governance.vote.Statement;
import coop.sahkar.proto.Sha256;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import java.util.stream.Stream;

/**
 * The rules that keep a member's access: recovery codes, device links, the names of devices, and
 * signing in and out with a signing key; a pure part of {@link Transition}.
 */
final class DeviceRules {
    private static final int KEY_ID_CHARS = 16;
    private static final String RECOVERED_LABEL = "recovered";

    private DeviceRules() {}

    /** Returns why a statement is not allowed for its signer, or for a new key of this kind. */
    static Optional<String> check(PoolState state, Signed signed, Kind kind) {
        Member member = state.governance().member(signed.account().id());
        DeviceLabels labels = member.labels();
        Statement.Content content = signed.statement().content();
        if (labels.kindOf(signed.signer()) == Kind.LINK) {
            boolean addsDevice =
                    content instanceof Statement.AddDevice
                            && kind == Kind.DEVICE
                            && labels.isLinkValid(signed.atMillis());
            return addsDevice || content.equals(new Statement.RemoveDevice(signed.signer().id()))
                    ? Optional.empty()
                    : Optional.of(
                            "a device link only adds one device, within %s minutes; create a new link on a registered device"
                                    .formatted(DeviceLabels.LINK_VALIDITY.toMinutes()));
        }
        if (kind == Kind.DEVICE) {
            return Optional.empty();
        }
        return state.cluster().hasMemberRights() && content instanceof Statement.AddDevice add
                ? checkLabel(state, member, add.key(), kind)
                : Optional.of("only 'add-device' takes a kind, once every coordinator is upgraded");
    }

    private static Optional<String> checkLabel(
            PoolState state, Member member, SigningKey key, Kind kind) {
        boolean link = kind == Kind.LINK;
        if ((link ? member.labels().link() : member.labels().recoveryCode()).isPresent()) {
            return Optional.of(
                    "a member has one %s; remove the earlier one first"
                            .formatted(link ? "device link" : "recovery code"));
        }
        if (link && member.devices().size() + 2 > Member.MAX_DEVICES) {
            return Optional.of(
                    "a member has at most %s signing keys, and a link needs two: its own and the new device's; remove a device first"
                            .formatted(Member.MAX_DEVICES));
        }
        // Public keys are in the record, and a code must lead to exactly one account.
        return state.governance().members().values().stream()
                        .anyMatch(other -> other.devices().contains(key))
                ? Optional.of("this key is registered already; create a new one")
                : Optional.empty();
    }

    /** Updates the labels and the order of a member's keys after an accepted statement. */
    static PoolState afterStatement(PoolState state, Signed signed, Kind kind) {
        if (!state.cluster().hasMemberRights()) {
            return state;
        }
        Member member = state.governance().member(signed.account().id());
        DeviceLabels labels = member.labels();
        Statement.Content content = signed.statement().content();
        // A device that is removed may have been stolen, and its link with it.
        if (labels.kindOf(signed.signer()) == Kind.LINK
                || content instanceof Statement.RemoveDevice) {
            labels = labels.expireLink();
        }
        if (content instanceof Statement.AddDevice add) {
            labels = labels.add(add.key(), kind, signed.atMillis());
            labels =
                    kind == Kind.DEVICE
                            ? dated(state, labels, add.key(), signed.atMillis())
                            : labels;
        }
        if (content instanceof Statement.NewApiKey
                && hasDetails(state)
                && labels.kindOf(signed.signer()) == Kind.DEVICE) {
            DeviceDetails old = labels.detailsOf(signed.signer().id());
            labels =
                    labels.withDetails(
                            signed.signer().id(),
                            new DeviceDetails(
                                    old.name(),
                                    old.addedAtMillis(),
                                    activeKeys(state, old, apiKeyId(signed))));
        }
        List<SigningKey> devices = new ArrayList<>(member.devices());
        if (devices.remove(signed.signer())) {
            devices.add(signed.signer());
        }
        PoolState next =
                SigningKeyRules.with(
                        state,
                        signed.account().id(),
                        member.withDevices(devices).withLabels(labels.retain(devices)));
        if (kind == Kind.RECOVERY_CODE && !signed.account().guest().recoveryHash().isEmpty()) {
            next = endSignUpCode(next, signed.account());
        }
        return content instanceof Statement.RemoveDevice remove
                ? signOut(next, signed, labels.detailsOf(remove.deviceId()))
                : next;
    }

    /** A member's recovery code replaces the one that they had as a guest. */
    private static PoolState endSignUpCode(PoolState state, Account account) {
        return state.cluster().hasAccountSafety()
                ? RecoveryRules.withCode(state, account, "")
                : state;
    }

    private static boolean hasDetails(PoolState state) {
        return state.cluster().level() >= FeatureLevel.DEVICE_NAMES;
    }

    /** Notes when a device was added. */
    static DeviceLabels dated(PoolState state, DeviceLabels labels, SigningKey key, long atMillis) {
        return hasDetails(state)
                ? labels.withDetails(key.id(), new DeviceDetails("", atMillis, List.of()))
                : labels;
    }

    /**
     * Adds a key to a device's, and drops the revoked ones, which keeps the list within an
     * account's limit.
     */
    private static List<String> activeKeys(PoolState state, DeviceDetails device, String added) {
        return Stream.concat(device.apiKeyIds().stream(), Stream.of(added))
                .distinct()
                .filter(id -> state.accounts().findKey(id).filter(ApiKey::isActive).isPresent())
                .toList();
    }

    private static PoolState signOut(PoolState before, Signed signed, DeviceDetails device) {
        PoolState state = before;
        for (String id : device.apiKeyIds()) {
            state = AccountRules.revokeKey(state, id, signed.atMillis()).state();
        }
        return state;
    }

    static RuleResult name(PoolState state, NameDevice command) {
        ApiKey key =
                state.accounts()
                        .findKey(command.apiKeyId())
                        .filter(ApiKey::isActive)
                        .filter(ApiKey::isOwn)
                        .orElse(null);
        if (key == null || !hasDetails(state)) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "only a member's own API key names a device, once every coordinator is upgraded");
        }
        if (command.name().isEmpty()
                || command.name().length() > DeviceDetails.MAX_NAME_CHARS
                || command.name().chars().anyMatch(Character::isISOControl)) {
            return RuleResult.refuse(
                    state,
                    Reason.INVALID,
                    "a device's name is one line of 1 to %s characters"
                            .formatted(DeviceDetails.MAX_NAME_CHARS));
        }
        Member member = state.governance().member(key.accountId());
        if (member.devices().stream()
                .noneMatch(device ->
                        device.id().equals(command.deviceId())
                                && member.labels().kindOf(device) == Kind.DEVICE)) {
            return RuleResult.refuse(state, Reason.NOT_FOUND, "this member has no such device");
        }
        DeviceDetails old = member.labels().detailsOf(command.deviceId());
        DeviceDetails named =
                new DeviceDetails(
                        command.name(),
                        old.addedAtMillis() == 0 ? key.createdAtMillis() : old.addedAtMillis(),
                        activeKeys(state, old, key.id()));
        return RuleResult.accept(
                SigningKeyRules.with(
                        state,
                        key.accountId(),
                        member.withLabels(member.labels().withDetails(command.deviceId(), named))));
    }

    private static String apiKeyId(Signed signed) {
        return "key-"
                + Sha256.hexOf(signed.statement().text().getBytes(StandardCharsets.UTF_8))
                        .substring(0, KEY_ID_CHARS);
    }

    /**
     * Whether an API key has fewer rights than a signing key would give. A signing key signs in as
     * an operator, so an operator's member key must not register the first one.
     */
    static boolean isBelowAccountRole(PoolState state, Account account, ApiKey key) {
        return key.roleFor(account) != Role.OPERATOR && hasOwnKey(state, account, Role.OPERATOR);
    }

    /** Signing in keeps a role that the account still has, and never restores a revoked one. */
    private static boolean hasOwnKey(PoolState state, Account account, Role role) {
        return state.cluster().hasMemberRights()
                && state.accounts().keysOf(account.id()).stream()
                        .anyMatch(key ->
                                key.isActive() && key.isOwn() && key.roleFor(account) == role);
    }

    /** Returns the role of the key that signing in gives; empty for someone who is no member. */
    static Optional<Role> roleAtSignIn(PoolState state, Account account) {
        if (hasOwnKey(state, account, Role.OPERATOR)) {
            return Optional.of(Role.OPERATOR);
        }
        return state.governance().member(account.id()).voting()
                        || hasOwnKey(state, account, Role.MEMBER)
                ? Optional.of(Role.MEMBER)
                : Optional.empty();
    }

    static RuleResult noLongerAMember(PoolState state) {
        return RuleResult.refuse(
                state,
                Reason.INVALID,
                "only a member with a vote recovers an API key; ask an operator for one");
    }

    /** Adds an API key. The statement holds the key's hash, so the record does not show it. */
    static RuleResult signIn(PoolState state, Signed signed, String hash) {
        Account account = signed.account();
        Optional<Role> role = roleAtSignIn(state, account);
        if (role.isEmpty()) {
            return noLongerAMember(state);
        }
        boolean operator = role.get() == Role.OPERATOR;
        String id = apiKeyId(signed);
        List<ApiKey> active =
                state.accounts().keysOf(account.id()).stream().filter(ApiKey::isActive).toList();
        int limit = AccountRules.MAX_KEYS_PER_ACCOUNT;
        PoolState next = state;
        if (active.size() >= limit) {
            Optional<ApiKey> evicted = keyToEvict(state, active);
            if (evicted.isPresent()) {
                next = AccountRules.revokeKey(state, evicted.get().id(), signed.atMillis()).state();
            } else if (state.cluster().hasMemberRights()) {
                limit++; // so that no key in use by a program is revoked
            }
        }
        return AccountRules.addKey(
                        next,
                        new ApiKey(
                                        id,
                                        hash,
                                        account.id(),
                                        RECOVERED_LABEL,
                                        signed.atMillis(),
                                        0,
                                        role,
                                        "",
                                        List.of(),
                                        List.of())
                                .withIssuers(operator ? sponsors(state, account) : List.of()),
                        limit)
                .then(signed.entry(EntryType.API_KEY_RECOVERED).put("key", id)::appendTo);
    }

    /**
     * Returns the accounts whose recall would end an operator's role. A new operator key inherits
     * them, or the account's creator could sign in and keep the role after a recall.
     */
    private static List<String> sponsors(PoolState state, Account account) {
        return state.accounts().keysOf(account.id()).stream()
                .filter(key ->
                        key.isActive() && key.isOwn() && key.roleFor(account) == Role.OPERATOR)
                .map(key ->
                        key.issuers().stream()
                                .filter(id -> state.accounts().accounts().containsKey(id))
                                .toList())
                .min(Comparator.comparingInt(List::size))
                .orElseThrow();
    }

    /**
     * Chooses a key that another account issued, or else the oldest from an earlier sign-in, or
     * else the oldest if the extra place for signing in is taken.
     */
    private static Optional<ApiKey> keyToEvict(PoolState state, List<ApiKey> active) {
        Optional<ApiKey> issued = active.stream().filter(key -> !key.isOwn()).findFirst();
        if (issued.isPresent() || !state.cluster().hasMemberRights()) {
            return issued;
        }
        return active.stream()
                .filter(key -> key.label().equals(RECOVERED_LABEL))
                .findFirst()
                .or(() ->
                        Optional.of(active.getFirst())
                                .filter(_ -> active.size() > AccountRules.MAX_KEYS_PER_ACCOUNT));
    }
}
