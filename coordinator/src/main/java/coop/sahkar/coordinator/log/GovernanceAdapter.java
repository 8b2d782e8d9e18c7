package coop.sahkar.coordinator.log;

import coop.sahkar.coordinator.state.command.Actor;
import coop.sahkar.coordinator.state.command.Command.NameDevice;
import coop.sahkar.coordinator.state.command.Command.RegisterSigningKey;
import coop.sahkar.coordinator.state.command.Command.SubmitStatement;
import coop.sahkar.governance.Governance;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.governance.vote.DeviceDetails;
import coop.sahkar.governance.vote.DeviceLabels;
import coop.sahkar.governance.vote.Member;
import coop.sahkar.governance.vote.Member.Replacement;
import coop.sahkar.governance.vote.SigningKey;
import coop.sahkar.proto.v1.ActorEntry;
import coop.sahkar.proto.v1.DeviceNameEntry;
import coop.sahkar.proto.v1.GovernanceEntry;
import coop.sahkar.proto.v1.MemberStandingEntry;
import coop.sahkar.proto.v1.PoolSnapshot;
import coop.sahkar.proto.v1.SettingEntry;
import coop.sahkar.proto.v1.SigningKeyEntry;
import coop.sahkar.proto.v1.StatementEntry;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;

/** Converts the public record, the members and their commands to and from protobuf. */
final class GovernanceAdapter {
    private GovernanceAdapter() {}

    static ActorEntry write(Actor actor) {
        return ActorEntry.newBuilder()
                .setAccount(actor.account())
                .setReason(actor.reason())
                .setProposalId(actor.proposalId())
                .setAtMillis(actor.atMillis())
                .setKeyIssuedBy(actor.keyIssuedBy())
                .build();
    }

    static Actor read(ActorEntry entry) {
        return new Actor(
                entry.getAccount(),
                entry.getReason(),
                entry.getProposalId(),
                entry.getAtMillis(),
                entry.getKeyIssuedBy());
    }

    static StatementEntry write(SubmitStatement submit) {
        return StatementEntry.newBuilder()
                .setStatement(submit.statement())
                .setSignature(submit.signature())
                .setAtMillis(submit.atMillis())
                .setKind(submit.kind() == DeviceLabels.Kind.DEVICE ? "" : submit.kind().label())
                .build();
    }

    static SubmitStatement read(StatementEntry entry) {
        return new SubmitStatement(
                entry.getStatement(),
                entry.getSignature(),
                entry.getAtMillis(),
                DeviceLabels.Kind.parse(entry.getKind()));
    }

    static DeviceNameEntry write(NameDevice name) {
        return DeviceNameEntry.newBuilder()
                .setApiKeyId(name.apiKeyId())
                .setDeviceId(name.deviceId())
                .setName(name.name())
                .build();
    }

    static NameDevice read(DeviceNameEntry entry) {
        return new NameDevice(entry.getApiKeyId(), entry.getDeviceId(), entry.getName());
    }

    static SigningKeyEntry write(RegisterSigningKey register) {
        return SigningKeyEntry.newBuilder()
                .setApiKeyId(register.apiKeyId())
                .setPublicKey(register.key().encoded())
                .setReplace(register.replace())
                .setAtMillis(register.atMillis())
                .build();
    }

    static RegisterSigningKey read(SigningKeyEntry entry) {
        return new RegisterSigningKey(
                entry.getApiKeyId(),
                new SigningKey(entry.getPublicKey()),
                entry.getReplace(),
                entry.getAtMillis());
    }

    static void write(Governance governance, PoolSnapshot.Builder snapshot) {
        if (!governance.hasRecord()) {
            return;
        }
        GovernanceEntry.Builder entry =
                GovernanceEntry.newBuilder()
                        .addAllAdoptedSettings(writePairs(governance.adoptedSettings()))
                        .addAllApprovedModels(writePairs(governance.approvedModels()))
                        .setPosted(LedgerAdapter.write(governance.posted()));
        RecordAdapter.write(governance.record(), entry);
        governance.members().forEach((id, member) -> entry.addMembers(write(id, member)));
        snapshot.setGovernance(entry);
    }

    static Governance read(GovernanceEntry entry, MerkleLog record) {
        SortedMap<String, Member> members = new TreeMap<>();
        entry.getMembersList().forEach(member -> members.put(member.getAccountId(), read(member)));
        return new Governance(
                record,
                members,
                readPairs(entry.getAdoptedSettingsList()),
                readPairs(entry.getApprovedModelsList()),
                LedgerAdapter.read(entry.getPosted()));
    }

    private static MemberStandingEntry write(String accountId, Member member) {
        MemberStandingEntry.Builder entry =
                MemberStandingEntry.newBuilder()
                        .setAccountId(accountId)
                        .setVoting(member.voting())
                        .addAllDevices(member.devices().stream().map(SigningKey::encoded).toList())
                        .setSequence(member.sequence())
                        .setReplacedAtEntry(member.replacedAtEntry())
                        .setLinkExpiresAtMillis(member.labels().linkExpiresAtMillis());
        member.labels()
                .recoveryCode()
                .map(SigningKey::encoded)
                .ifPresent(entry::setRecoveryCodeKey);
        member.labels().link().map(SigningKey::encoded).ifPresent(entry::setLinkKey);
        member.labels()
                .details()
                .forEach((id, details) ->
                        entry.addDeviceDetailsBuilder()
                                .setId(id)
                                .setName(details.name())
                                .setAddedAtMillis(details.addedAtMillis())
                                .addAllApiKeyIds(details.apiKeyIds()));
        member.replacement()
                .ifPresent(pending ->
                        entry.setReplacementKey(pending.key().encoded())
                                .setReplacementAtMillis(pending.effectiveAtMillis())
                                .setReplacementEntry(pending.entry())
                                .setReplacementApiKeyId(pending.apiKeyId())
                                .addAllReplacementIssuers(pending.issuers())
                                .setReplacementApproved(pending.approved()));
        return entry.build();
    }

    private static Member read(MemberStandingEntry entry) {
        SortedMap<String, DeviceDetails> details = new TreeMap<>();
        entry.getDeviceDetailsList()
                .forEach(device ->
                        details.put(
                                device.getId(),
                                new DeviceDetails(
                                        device.getName(),
                                        device.getAddedAtMillis(),
                                        device.getApiKeyIdsList())));
        return new Member(
                entry.getVoting(),
                entry.getDevicesList().stream().map(SigningKey::new).toList(),
                entry.getSequence(),
                optionalKey(entry.getReplacementKey())
                        .map(key ->
                                new Replacement(
                                        key,
                                        entry.getReplacementAtMillis(),
                                        entry.getReplacementEntry(),
                                        entry.getReplacementApiKeyId(),
                                        entry.getReplacementIssuersList(),
                                        entry.getReplacementApproved())),
                entry.getReplacedAtEntry(),
                new DeviceLabels(
                        optionalKey(entry.getRecoveryCodeKey()),
                        optionalKey(entry.getLinkKey()),
                        entry.getLinkExpiresAtMillis(),
                        details));
    }

    static Optional<SigningKey> optionalKey(String encoded) {
        return encoded.isEmpty() ? Optional.empty() : Optional.of(new SigningKey(encoded));
    }

    private static List<SettingEntry> writePairs(SortedMap<String, String> pairs) {
        return pairs.entrySet().stream()
                .map(pair ->
                        SettingEntry.newBuilder()
                                .setName(pair.getKey())
                                .setValue(pair.getValue())
                                .build())
                .toList();
    }

    private static SortedMap<String, String> readPairs(List<SettingEntry> entries) {
        SortedMap<String, String> pairs = new TreeMap<>();
        entries.forEach(entry -> pairs.put(entry.getName(), entry.getValue()));
        return pairs;
    }
}
