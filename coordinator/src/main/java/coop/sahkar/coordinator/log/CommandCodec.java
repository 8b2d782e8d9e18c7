package coop.sahkar.coordinator.log;

import com.google.protobuf.InvalidProtocolBufferException;
import coop.sahkar.coordinator.state.CommandId;
import coop.sahkar.coordinator.state.command.Command;
import coop.sahkar.coordinator.state.command.Command.Act;
import coop.sahkar.coordinator.state.command.Command.AddKey;
import coop.sahkar.coordinator.state.command.Command.AddTicketKey;
import coop.sahkar.coordinator.state.command.Command.AdoptPlacement;
import coop.sahkar.coordinator.state.command.Command.AdvanceRecord;
import coop.sahkar.coordinator.state.command.Command.AnnounceCoordinator;
import coop.sahkar.coordinator.state.command.Command.Barrier;
import coop.sahkar.coordinator.state.command.Command.CastVote;
import coop.sahkar.coordinator.state.command.Command.ChangeAccount;
import coop.sahkar.coordinator.state.command.Command.ChangeDefaults;
import coop.sahkar.coordinator.state.command.Command.ChangePolicy;
import coop.sahkar.coordinator.state.command.Command.CloseProposal;
import coop.sahkar.coordinator.state.command.Command.CompletePublication;
import coop.sahkar.coordinator.state.command.Command.CreateInvitation;
import coop.sahkar.coordinator.state.command.Command.EnrolNode;
import coop.sahkar.coordinator.state.command.Command.ExcludeWorker;
import coop.sahkar.coordinator.state.command.Command.ForgetCoordinator;
import coop.sahkar.coordinator.state.command.Command.ForgetWorker;
import coop.sahkar.coordinator.state.command.Command.IssueToken;
import coop.sahkar.coordinator.state.command.Command.OpenProposal;
import coop.sahkar.coordinator.state.command.Command.PostUsage;
import coop.sahkar.coordinator.state.command.Command.PublishModel;
import coop.sahkar.coordinator.state.command.Command.PutAccount;
import coop.sahkar.coordinator.state.command.Command.RaiseLevel;
import coop.sahkar.coordinator.state.command.Command.ReadmitWorker;
import coop.sahkar.coordinator.state.command.Command.RecordDayUsage;
import coop.sahkar.coordinator.state.command.Command.RegisterSigningKey;
import coop.sahkar.coordinator.state.command.Command.RegisterWorker;
import coop.sahkar.coordinator.state.command.Command.RevokeInvitation;
import coop.sahkar.coordinator.state.command.Command.RevokeKey;
import coop.sahkar.coordinator.state.command.Command.RevokeNode;
import coop.sahkar.coordinator.state.command.Command.ScheduleWithdrawal;
import coop.sahkar.coordinator.state.command.Command.SetAccess;
import coop.sahkar.coordinator.state.command.Command.SetContextLength;
import coop.sahkar.coordinator.state.command.Command.SetDraftModel;
import coop.sahkar.coordinator.state.command.Command.SetPinned;
import coop.sahkar.coordinator.state.command.Command.SetPolicy;
import coop.sahkar.coordinator.state.command.Command.SignUp;
import coop.sahkar.coordinator.state.command.Command.SubmitStatement;
import coop.sahkar.coordinator.state.command.Command.UseModel;
import coop.sahkar.coordinator.state.command.Command.WithdrawModel;
import coop.sahkar.coordinator.state.command.LoggedCommand;
import coop.sahkar.proto.v1.BarrierEntry;
import coop.sahkar.proto.v1.LogEntry;
import java.nio.ByteBuffer;

/** Serializes commands to and from Raft log entries. */
public final class CommandCodec {
    static final int FORMAT = 1;

    private CommandCodec() {}

    public static byte[] write(LoggedCommand logged) {
        LogEntry.Builder entry =
                LogEntry.newBuilder()
                        .setFormat(FORMAT)
                        .setIdHigh(logged.id().high())
                        .setIdLow(logged.id().low())
                        .setAtMillis(logged.atMillis());
        write(logged.command(), entry);
        return entry.build().toByteArray();
    }

    private static void write(Command command, LogEntry.Builder entry) {
        switch (command) {
            case Act c -> write(c.command(), entry.setActor(GovernanceAdapter.write(c.actor())));
            case SubmitStatement c -> entry.setSubmitStatement(GovernanceAdapter.write(c));
            case Command.NameDevice c -> entry.setNameDevice(GovernanceAdapter.write(c));
            case RegisterSigningKey c -> entry.setRegisterSigningKey(GovernanceAdapter.write(c));
            case Command.SealRecord c -> entry.setSealRecord(RecordAdapter.write(c));
            case AdvanceRecord c -> entry.setAdvanceRecord(c.atMillis());
            case Command.ClaimCredits c -> entry.setClaimCredits(c.workerId());
            case RegisterWorker c -> entry.setRegisterWorker(EntryAdapter.write(c.worker()));
            case ForgetWorker c -> entry.setForgetWorker(c.workerId());
            case PublishModel c -> entry.setPublishModel(EntryAdapter.write(c));
            case WithdrawModel c -> entry.setWithdrawModel(c.modelId());
            case ScheduleWithdrawal c -> entry.setGiveNotice(EntryAdapter.write(c));
            case SetContextLength c -> entry.setSetContextLength(EntryAdapter.write(c));
            case ChangeDefaults c -> entry.setChangeDefaults(EntryAdapter.write(c));
            case SetPinned c -> entry.setSetPinned(EntryAdapter.write(c));
            case UseModel c -> entry.setUseModel(EntryAdapter.write(c));
            case CompletePublication c -> entry.setCompletePublication(EntryAdapter.write(c));
            case SetDraftModel c -> entry.setSetDraftModel(EntryAdapter.write(c));
            case AdoptPlacement c -> entry.setAdoptPlacement(EntryAdapter.write(c.placement()));
            case AddTicketKey c -> entry.setAddTicketKey(EntryAdapter.write(c.key()));
            case SetPolicy c -> entry.setSetPolicy(EntryAdapter.write(c.policy()));
            case IssueToken c -> entry.setIssueToken(MembershipAdapter.write(c));
            case EnrolNode c -> entry.setEnrol(MembershipAdapter.write(c));
            case RevokeNode c -> entry.setRevoke(MembershipAdapter.write(c));
            case ExcludeWorker c -> entry.setExcludeWorker(MembershipAdapter.write(c.exclusion()));
            case ReadmitWorker c -> entry.setReadmitWorker(c.workerId());
            case OpenProposal c -> entry.setOpenProposal(VoteAdapter.write(c));
            case CastVote c -> entry.setCastVote(VoteAdapter.write(c));
            case CloseProposal c -> entry.setCloseProposal(VoteAdapter.write(c));
            case PutAccount c -> entry.setPutAccount(AccountAdapter.write(c.account()));
            case ChangeAccount c -> entry.setChangeAccount(AccountAdapter.write(c));
            case ChangePolicy c -> entry.setChangePolicy(AccountAdapter.write(c));
            case Barrier _ -> entry.setBarrier(BarrierEntry.getDefaultInstance());
            case CreateInvitation c ->
                    entry.setCreateInvitation(InvitationAdapter.write(c.invitation()));
            case RevokeInvitation c -> entry.setRevokeInvitation(c.id());
            case SignUp c -> entry.setSignUp(InvitationAdapter.write(c));
            case Command.OfModeration c -> ModerationAdapter.write(c, entry);
            case Command.SetProfileField c -> ProfileAdapter.write(c, entry);
            case AddKey c -> entry.setAddApiKey(AccountAdapter.write(c.key()));
            case RevokeKey c -> entry.setRevokeApiKey(AccountAdapter.write(c));
            case RecordDayUsage c -> entry.setNoteDayUsage(AccountAdapter.write(c.usage()));
            case SetAccess c -> entry.setSetAccess(AccountAdapter.write(c.access()));
            case PostUsage c -> entry.setPostUsage(LedgerAdapter.write(c.batch()));
            case Command.RecordEvents c -> entry.setRecordEvents(DashboardAdapter.write(c));
            case AnnounceCoordinator c ->
                    entry.setAnnounceCoordinator(EntryAdapter.write(c.coordinator()));
            case ForgetCoordinator c -> entry.setForgetCoordinator(c.id());
            case RaiseLevel c -> entry.setRaiseLevel(c.level());
        }
    }

    /**
     * Parses a log entry.
     *
     * @throws LogFormatException if the bytes are not a command in a supported format
     */
    public static LoggedCommand read(ByteBuffer bytes) {
        try {
            LogEntry entry = LogEntry.parseFrom(bytes);
            if (entry.getFormat() != FORMAT) {
                throw new LogFormatException(
                        "a log entry has format %d; this release reads format %d: start a newer one"
                                .formatted(entry.getFormat(), FORMAT));
            }
            CommandId id = new CommandId(entry.getIdHigh(), entry.getIdLow());
            Command command =
                    entry.hasActor()
                            ? new Act(GovernanceAdapter.read(entry.getActor()), command(entry))
                            : command(entry);
            return new LoggedCommand(id, command, 0, entry.getAtMillis());
        } catch (InvalidProtocolBufferException | IllegalArgumentException e) {
            throw new LogFormatException("a log entry is garbled: " + e.getMessage());
        }
    }

    private static Command command(LogEntry entry) {
        return switch (entry.getCommandCase()) {
            case REGISTER_WORKER ->
                    new RegisterWorker(EntryAdapter.read(entry.getRegisterWorker()));
            case FORGET_WORKER -> new ForgetWorker(entry.getForgetWorker());
            case PUBLISH_MODEL -> EntryAdapter.read(entry.getPublishModel());
            case WITHDRAW_MODEL -> new WithdrawModel(entry.getWithdrawModel());
            case GIVE_NOTICE -> EntryAdapter.read(entry.getGiveNotice());
            case SET_CONTEXT_LENGTH -> EntryAdapter.read(entry.getSetContextLength());
            case CHANGE_DEFAULTS -> EntryAdapter.read(entry.getChangeDefaults());
            case SET_PINNED -> EntryAdapter.read(entry.getSetPinned());
            case USE_MODEL -> EntryAdapter.read(entry.getUseModel());
            case COMPLETE_PUBLICATION -> EntryAdapter.read(entry.getCompletePublication());
            case SET_DRAFT_MODEL -> EntryAdapter.read(entry.getSetDraftModel());
            case ADOPT_PLACEMENT ->
                    new AdoptPlacement(EntryAdapter.read(entry.getAdoptPlacement()));
            case ADD_TICKET_KEY -> new AddTicketKey(EntryAdapter.read(entry.getAddTicketKey()));
            case SET_POLICY -> new SetPolicy(EntryAdapter.read(entry.getSetPolicy()));
            case ISSUE_TOKEN -> MembershipAdapter.readIssue(entry.getIssueToken());
            case ENROL -> MembershipAdapter.read(entry.getEnrol());
            case REVOKE -> MembershipAdapter.read(entry.getRevoke());
            case EXCLUDE_WORKER ->
                    new ExcludeWorker(MembershipAdapter.read(entry.getExcludeWorker()));
            case READMIT_WORKER -> new ReadmitWorker(entry.getReadmitWorker());
            case OPEN_PROPOSAL -> VoteAdapter.readCommand(entry.getOpenProposal());
            case CAST_VOTE -> VoteAdapter.read(entry.getCastVote());
            case CLOSE_PROPOSAL -> VoteAdapter.read(entry.getCloseProposal());
            case SUBMIT_STATEMENT -> GovernanceAdapter.read(entry.getSubmitStatement());
            case NAME_DEVICE -> GovernanceAdapter.read(entry.getNameDevice());
            case REGISTER_SIGNING_KEY -> GovernanceAdapter.read(entry.getRegisterSigningKey());
            case SEAL_RECORD -> RecordAdapter.read(entry.getSealRecord());
            case ADVANCE_RECORD -> new AdvanceRecord(entry.getAdvanceRecord());
            case CLAIM_CREDITS -> new Command.ClaimCredits(entry.getClaimCredits());
            case PUT_ACCOUNT -> new PutAccount(AccountAdapter.read(entry.getPutAccount()));
            case CHANGE_ACCOUNT -> AccountAdapter.read(entry.getChangeAccount());
            case CHANGE_POLICY -> AccountAdapter.read(entry.getChangePolicy());
            case BARRIER -> new Barrier();
            case CREATE_INVITATION ->
                    new CreateInvitation(InvitationAdapter.read(entry.getCreateInvitation()));
            case REVOKE_INVITATION -> new RevokeInvitation(entry.getRevokeInvitation());
            case SIGN_UP -> InvitationAdapter.read(entry.getSignUp());

            case ADD_API_KEY -> new AddKey(AccountAdapter.read(entry.getAddApiKey()));
            case REVOKE_API_KEY -> AccountAdapter.read(entry.getRevokeApiKey());
            case NOTE_DAY_USAGE -> new RecordDayUsage(AccountAdapter.read(entry.getNoteDayUsage()));
            case SET_ACCESS -> new SetAccess(AccountAdapter.read(entry.getSetAccess()));
            case POST_USAGE -> new PostUsage(LedgerAdapter.read(entry.getPostUsage()));
            case RECORD_EVENTS -> DashboardAdapter.read(entry.getRecordEvents());
            case ANNOUNCE_COORDINATOR ->
                    new AnnounceCoordinator(EntryAdapter.read(entry.getAnnounceCoordinator()));
            case FORGET_COORDINATOR -> new ForgetCoordinator(entry.getForgetCoordinator());
            case RAISE_LEVEL -> new RaiseLevel(entry.getRaiseLevel());
            case COMMAND_NOT_SET ->
                    throw new LogFormatException(
                            "a log entry holds no command known here: start a newer release");
            default ->
                    ProfileAdapter.command(entry).orElseGet(() -> ModerationAdapter.command(entry));
        };
    }
}
