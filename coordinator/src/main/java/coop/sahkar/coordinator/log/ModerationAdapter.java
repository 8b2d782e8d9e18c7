package coop.sahkar.coordinator.log;

import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.ManageAccounts;
import coop.sahkar.coordinator.state.command.Command.RecoverGuest;
import coop.sahkar.governance.Moderation;
import coop.sahkar.governance.Moderation.AddressBlock;
import coop.sahkar.governance.Moderation.Lockdown;
import coop.sahkar.governance.Moderation.Report;
import coop.sahkar.proto.v1.AddressBlockEntry;
import coop.sahkar.proto.v1.GuestRecoveryEntry;
import coop.sahkar.proto.v1.LockdownEntry;
import coop.sahkar.proto.v1.LogEntry;
import coop.sahkar.proto.v1.ModerationEntry;
import coop.sahkar.proto.v1.PeopleEntry;
import coop.sahkar.proto.v1.ResponseReportEntry;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * Converts the measures against abuse, and the commands on guests' accounts, to and from protobuf.
 */
final class ModerationAdapter {
    private ModerationAdapter() {}

    static void write(Command.OfModeration command, LogEntry.Builder entry) {
        switch (command) {
            case Command.ManageAccounts c -> entry.setManageAccounts(write(c));
            case Command.ExpireGuests c -> entry.setExpireGuests(c.atMillis());
            case Command.RecoverGuest c -> entry.setRecoverGuest(write(c));
            case Command.BlockAddress c -> entry.setBlockAddress(write(c.block()));
            case Command.UnblockAddress c -> entry.setUnblockAddress(c.id());
            case Command.SetNotice c -> entry.setSetNotice(c.text());
            case Command.SetLockdown c -> entry.setSetLockdown(write(c.lockdown()));
            case Command.ReportResponse c -> entry.setReportResponse(write(c.report()));
        }
    }

    static Command command(LogEntry entry) {
        return switch (entry.getCommandCase()) {
            case MANAGE_ACCOUNTS -> read(entry.getManageAccounts());
            case EXPIRE_GUESTS -> new Command.ExpireGuests(entry.getExpireGuests());
            case RECOVER_GUEST -> read(entry.getRecoverGuest());
            case BLOCK_ADDRESS -> new Command.BlockAddress(read(entry.getBlockAddress()));
            case UNBLOCK_ADDRESS -> new Command.UnblockAddress(entry.getUnblockAddress());
            case SET_NOTICE -> new Command.SetNotice(entry.getSetNotice());
            case SET_LOCKDOWN -> new Command.SetLockdown(read(entry.getSetLockdown()));
            case REPORT_RESPONSE -> new Command.ReportResponse(read(entry.getReportResponse()));
            default ->
                    throw new IllegalStateException(
                            "not a command of moderation: " + entry.getCommandCase());
        };
    }

    static ModerationEntry write(Moderation moderation) {
        return ModerationEntry.newBuilder()
                .setNotice(moderation.notice())
                .setLockdown(write(moderation.lockdown()))
                .addAllBlocks(
                        moderation.blocks().values().stream()
                                .map(ModerationAdapter::write)
                                .toList())
                .addAllReports(moderation.reports().stream().map(ModerationAdapter::write).toList())
                .build();
    }

    static Moderation read(ModerationEntry entry) {
        SortedMap<String, AddressBlock> blocks = new TreeMap<>();
        entry.getBlocksList().forEach(block -> blocks.put(block.getHash(), read(block)));
        return new Moderation(
                entry.getNotice(),
                read(entry.getLockdown()),
                blocks,
                entry.getReportsList().stream().map(ModerationAdapter::read).toList());
    }

    static LockdownEntry write(Lockdown lockdown) {
        return LockdownEntry.newBuilder()
                .setSinceMillis(lockdown.sinceMillis())
                .setReason(lockdown.reason())
                .build();
    }

    static Lockdown read(LockdownEntry entry) {
        return new Lockdown(entry.getSinceMillis(), entry.getReason());
    }

    static AddressBlockEntry write(AddressBlock block) {
        return AddressBlockEntry.newBuilder()
                .setHash(block.hash())
                .setPrefixBits(block.prefixBits())
                .setNetwork(block.network())
                .setReason(block.reason())
                .setAtMillis(block.atMillis())
                .setUntilMillis(block.untilMillis())
                .build();
    }

    static AddressBlock read(AddressBlockEntry entry) {
        return new AddressBlock(
                entry.getHash(),
                entry.getPrefixBits(),
                entry.getNetwork(),
                entry.getReason(),
                entry.getAtMillis(),
                entry.getUntilMillis());
    }

    static ResponseReportEntry write(Report report) {
        return ResponseReportEntry.newBuilder()
                .setId(report.id())
                .setReporter(report.reporter())
                .setCategory(report.category().name())
                .addAllDonors(report.donors())
                .setAtMillis(report.atMillis())
                .build();
    }

    static Report read(ResponseReportEntry entry) {
        return new Report(
                entry.getId(),
                entry.getReporter(),
                Report.Category.valueOf(entry.getCategory()),
                entry.getDonorsList(),
                entry.getAtMillis());
    }

    static PeopleEntry write(ManageAccounts command) {
        return PeopleEntry.newBuilder()
                .setAction(command.action().name())
                .addAllAccountIds(command.accountIds())
                .setReason(command.reason())
                .setBlockUntilMillis(command.blockUntilMillis())
                .setAtMillis(command.atMillis())
                .build();
    }

    static ManageAccounts read(PeopleEntry entry) {
        return new ManageAccounts(
                ManageAccounts.Kind.valueOf(entry.getAction()),
                entry.getAccountIdsList(),
                entry.getReason(),
                entry.getBlockUntilMillis(),
                entry.getAtMillis());
    }

    static GuestRecoveryEntry write(RecoverGuest command) {
        GuestRecoveryEntry.Builder entry =
                GuestRecoveryEntry.newBuilder()
                        .setAccountId(command.accountId())
                        .setOldHash(command.oldHash())
                        .setNewHash(command.newHash());
        command.key().map(AccountAdapter::write).ifPresent(entry::setKey);
        return entry.build();
    }

    static RecoverGuest read(GuestRecoveryEntry entry) {
        return new RecoverGuest(
                entry.getAccountId(),
                entry.getOldHash(),
                entry.getNewHash(),
                entry.hasKey()
                        ? Optional.of(AccountAdapter.read(entry.getKey()))
                        : Optional.empty());
    }
}
