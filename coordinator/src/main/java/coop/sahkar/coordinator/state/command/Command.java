package coop.sahkar.coordinator.state.command;

import coop.sahkar.coordinator.state.CoordinatorRecord;
import coop.sahkar.coordinator.state.Exclusion;
import coop.sahkar.coordinator.state.JoinTokenRecord;
import coop.sahkar.coordinator.state.ModelManifest;
import coop.sahkar.coordinator.state.NodeRecord;
import coop.sahkar.coordinator.state.Placement;
import coop.sahkar.coordinator.state.PoolEvent;
import coop.sahkar.coordinator.state.TicketKeyRecord;
import coop.sahkar.coordinator.state.WorkerRecord;
import coop.sahkar.governance.AccessPolicy;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.ApiKey;
import coop.sahkar.governance.DailyUsage;
import coop.sahkar.governance.DonorProfile;
import coop.sahkar.governance.Invitation;
import coop.sahkar.governance.Moderation;
import coop.sahkar.governance.Policy;
import coop.sahkar.governance.Role;
import coop.sahkar.governance.ledger.UsageBatch;
import coop.sahkar.governance.record.ProvenEntry;
import coop.sahkar.governance.vote.DeviceLabels;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.governance.vote.SigningKey;
import java.util.Collections;
import java.util.List;
import java.util.Optional;
import java.util.SortedMap;
import java.util.TreeMap;

/**
 * One change to the replicated state, as stored in the log. Every external input (time, ids, keys)
 * is a field, so that applying it is deterministic.
 */
public sealed interface Command {
    /** Registers a new worker or updates its record. */
    record RegisterWorker(WorkerRecord worker) implements Command {}

    /** Unregisters a worker that is not expected to return. */
    record ForgetWorker(String workerId) implements Command {}

    /**
     * Publishes a model, or updates the sources and minimum stages of a published one.
     *
     * @param manifest the model's manifest
     * @param sources the URLs from which its weights can be downloaded
     * @param minStages the minimum number of spans
     * @param atMillis Unix time
     */
    record PublishModel(
            ModelManifest manifest,
            List<String> sources,
            int minStages,
            long atMillis,
            Naming naming)
            implements Command {
        /** What happens if another model has the name. */
        public enum Naming {
            /**
             * Both have it, and a new model is pinned: the rule before {@code
             * FeatureLevel.ON_DEMAND}.
             */
            SHARED,

            /** The command is refused. */
            UNIQUE,

            /** The name moves once workers serve the model. */
            REPLACE,

            /** Like {@link #UNIQUE}, for a model that only drafts for others, and is not served. */
            DRAFT_ONLY
        }

        /** Creates a command that every feature level accepts. */
        public PublishModel(
                ModelManifest manifest, List<String> sources, int minStages, long atMillis) {
            this(manifest, sources, minStages, atMillis, Naming.SHARED);
        }

        public PublishModel {
            sources = List.copyOf(sources);
        }
    }

    /** Ends a model's first load, and moves its name to it if it replaces another. */
    record CompletePublication(String modelId, long atMillis) implements Command {}

    /** Pins a model, or lets it be loaded on demand. */
    record SetPinned(String modelId, boolean pinned) implements Command {}

    /**
     * Records requests for a model that is loaded on demand; see {@code ModelUsage}.
     *
     * @param waiting whether a request waits for it to load
     */
    record UseModel(String modelId, long atMillis, long keepAliveMillis, boolean waiting)
            implements Command {}

    /** Removes a model and its shards from the pool. */
    record WithdrawModel(String modelId) implements Command {}

    /**
     * Announces or cancels the withdrawal of a model.
     *
     * @param atMillis Unix time
     * @param withdrawnAtMillis the Unix time from which it accepts no new requests; 0 to cancel
     */
    record ScheduleWithdrawal(String modelId, long atMillis, long withdrawnAtMillis)
            implements Command {}

    /**
     * Sets a model's draft model for speculative decoding.
     *
     * @param modelId the target model
     * @param draftModelId the draft model; empty to remove it
     */
    record SetDraftModel(String modelId, String draftModelId) implements Command {}

    /**
     * Sets a model's context length.
     *
     * @param tokens 0 for the policy's
     */
    record SetContextLength(String modelId, int tokens) implements Command {}

    /**
     * Changes a model's request defaults.
     *
     * @param changes {@code name=value} pairs, separated by spaces; an empty value removes its name
     */
    record ChangeDefaults(String modelId, String changes) implements Command {}

    /** Activates a new placement. Refused unless it was derived from the active one. */
    record AdoptPlacement(Placement placement) implements Command {}

    /** Registers the key that a coordinator signs tickets with. */
    record AddTicketKey(TicketKeyRecord key) implements Command {}

    /** Replaces the policy. */
    record SetPolicy(Policy policy) implements Command {}

    /**
     * Adds a join token.
     *
     * @param nowMillis Unix time; expired tokens are removed
     */
    record IssueToken(JoinTokenRecord token, long nowMillis) implements Command {}

    /**
     * Enrolls a node; one that is already enrolled keeps its number.
     *
     * @param tokenHash the hash of the join token it presented; empty if the operator issued its
     *     certificate
     */
    record EnrolNode(NodeRecord node, String tokenHash) implements Command {}

    /**
     * Revokes a node's certificates.
     *
     * @param nowMillis Unix time
     * @param untilMillis the time by which all its certificates have expired
     */
    record RevokeNode(coop.sahkar.proto.tls.Role role, String id, long nowMillis, long untilMillis)
            implements Command {}

    /** Excludes a worker from the pool, or updates the reason if it is already excluded. */
    record ExcludeWorker(Exclusion exclusion) implements Command {}

    /** Lifts a worker's exclusion. */
    record ReadmitWorker(String workerId) implements Command {}

    /**
     * Opens a member's proposal.
     *
     * @param overturned the entry that it overturns, which may be sealed; from feature level 18
     */
    record OpenProposal(Proposal proposal, Optional<ProvenEntry> overturned) implements Command {}

    /**
     * Casts or changes the vote of a member who has no signing key.
     *
     * @param atMillis Unix time
     */
    record CastVote(String proposalId, String accountId, boolean inFavour, long atMillis)
            implements Command {}

    /**
     * Tallies the votes. Refused while the result is not final.
     *
     * @param atMillis Unix time
     */
    record CloseProposal(String proposalId, long atMillis) implements Command {}

    /**
     * Applies a command in an actor's name, which the public record shows.
     *
     * @param command never another {@code Act}
     */
    record Act(Actor actor, Command command) implements Command {}

    /**
     * Applies what a member has signed.
     *
     * @param statement the exact text of a {@link coop.sahkar.governance.vote.Statement}
     * @param atMillis Unix time
     * @param kind what holds the key that an {@code add-device} statement adds
     */
    record SubmitStatement(
            String statement, String signature, long atMillis, DeviceLabels.Kind kind)
            implements Command {}

    /**
     * Names a device, and notes an API key that it is signed in with.
     *
     * @param apiKeyId the API key that asked, which identifies the account
     */
    record NameDevice(String apiKeyId, String deviceId, String name) implements Command {}

    /**
     * Registers a member's first signing key, or starts the waiting time after which it replaces
     * lost ones.
     *
     * @param apiKeyId the API key that asked, which identifies the account
     * @param atMillis Unix time
     */
    record RegisterSigningKey(String apiKeyId, SigningKey key, boolean replace, long atMillis)
            implements Command {}

    /**
     * Completes the key replacements and writes the ledger posting that are due.
     *
     * @param atMillis Unix time
     */
    record AdvanceRecord(long atMillis) implements Command {}

    /**
     * Moves the public record's oldest unsealed entries out of the state, into a segment file.
     *
     * @param start the index of the first entry
     * @param end the index after the last entry
     */
    record SealRecord(int start, int end) implements Command {}

    /** Gives a worker's proven owner the credits that it earned without one. */
    record ClaimCredits(String workerId) implements Command {}

    /** Creates an account or replaces its name, role and tier. */
    record PutAccount(Account account) implements Command {}

    /**
     * Creates or partially updates the account with this name. Unspecified fields are unchanged.
     *
     * @param id the permanent id, if the account is new
     * @param role empty to keep it; a new account defaults to member
     * @param tier empty to keep it; a new account defaults to the member tier
     * @param atMillis Unix time
     */
    record ChangeAccount(String id, String name, Optional<Role> role, String tier, long atMillis)
            implements Command {
        /**
         * Returns the account after this change.
         *
         * @param existing empty if no account has this name
         */
        public Account applyTo(Optional<Account> existing) {
            Account account =
                    existing.orElseGet(() ->
                            new Account(id, name, Role.MEMBER, AccessPolicy.MEMBER, atMillis));
            return account.withRole(role.orElse(account.role()))
                    .withTier(tier.isEmpty() ? account.tier() : tier);
        }
    }

    /** Adds an invitation. */
    record CreateInvitation(Invitation invitation) implements Command {}

    /** Revokes an invitation. */
    record RevokeInvitation(String id) implements Command {}

    /**
     * Atomically creates an account with its first API key, and uses up one use of the invitation.
     *
     * @param invitationHash empty for open sign-up
     * @param atMillis Unix time
     * @param signingKey the key with which the new member will sign ballots
     * @param networkHash for a guest, as in {@code GuestDetails}; from feature level 23
     * @param recoveryHash likewise
     */
    record SignUp(
            String invitationHash,
            String accountId,
            String name,
            String keyId,
            String keyHash,
            long atMillis,
            Optional<SigningKey> signingKey,
            String networkHash,
            String recoveryHash)
            implements Command {}

    /** The commands on people, which need feature level 23. */
    sealed interface OfModeration extends Command {}

    /**
     * Changes or deletes accounts: all of them, or none.
     *
     * @param reason for a suspension, what the accounts' holders read
     * @param blockUntilMillis the Unix time until which the networks that they signed up from are
     *     blocked; 0 for no block
     * @param atMillis Unix time
     */
    record ManageAccounts(
            Kind action,
            List<String> accountIds,
            String reason,
            long blockUntilMillis,
            long atMillis)
            implements OfModeration {
        /** What happens to the accounts. The names are part of the log format. */
        public enum Kind {
            SUSPEND,
            REINSTATE,
            ADMIT,
            DELETE
        }

        public ManageAccounts {
            accountIds = List.copyOf(accountIds);
        }
    }

    /** Notes which guests lend a machine at this Unix time, and deletes the idle ones. */
    record ExpireGuests(long atMillis) implements OfModeration {}

    /**
     * Replaces a guest's recovery code. Refused unless the old one is current, so a code works
     * once.
     *
     * @param key an API key that replaces all others of the account
     */
    record RecoverGuest(String accountId, String oldHash, String newHash, Optional<ApiKey> key)
            implements OfModeration {}

    /** Blocks a network, or extends its block. */
    record BlockAddress(Moderation.AddressBlock block) implements OfModeration {}

    /** Lifts an address block. */
    record UnblockAddress(String id) implements OfModeration {}

    /** Sets the notice to users and donors; empty text removes it. */
    record SetNotice(String text) implements OfModeration {}

    /** Starts, changes or ends the lockdown. */
    record SetLockdown(Moderation.Lockdown lockdown) implements OfModeration {}

    /** Adds a user's report of a response. */
    record ReportResponse(Moderation.Report report) implements OfModeration {}

    /**
     * Sets a field of an account's profile, or removes it for an empty text and no time. From
     * feature level 24.
     *
     * @param atMillis the Unix time of a dated field; otherwise 0
     */
    record SetProfileField(String accountId, DonorProfile.Field field, String text, long atMillis)
            implements Command {}

    /** Adds an API key. */
    record AddKey(ApiKey key) implements Command {}

    /**
     * Revokes an API key.
     *
     * @param atMillis Unix time
     */
    record RevokeKey(String keyId, long atMillis) implements Command {}

    /** Records the accounts' token usage for the day so far. */
    record RecordDayUsage(DailyUsage usage) implements Command {}

    /** Replaces the tiers and access settings. */
    record SetAccess(AccessPolicy access) implements Command {}

    /**
     * Changes individual policy settings.
     *
     * @param settings applied in order and atomically; see {@link
     *     coop.sahkar.governance.PolicySettings}
     * @param expected the command is refused unless these settings have these values
     */
    record ChangePolicy(List<Setting> settings, List<Setting> expected) implements Command {
        public ChangePolicy {
            settings = List.copyOf(settings);
            expected = List.copyOf(expected);
        }
    }

    /** A policy setting and its value, in the text form that users write. */
    record Setting(String name, String value) {}

    /**
     * A no-op for linearizable reads. Once it is applied, the sender has seen everything
     * acknowledged before it was sent.
     */
    record Barrier() implements Command {}

    /** Posts a coordinator's usage batch to the ledger. Idempotent. */
    record PostUsage(UsageBatch batch) implements Command {}

    /**
     * Adds events to the dashboard, and counts the workers' time online.
     *
     * @param atMillis the Unix time of the workers' changes
     * @param workers the changes that the leader observed, by worker id
     * @param repairs the route repairs that ended at the proposer
     */
    record RecordEvents(
            long atMillis, SortedMap<String, PoolEvent.Type> workers, List<PoolEvent> repairs)
            implements Command {
        public RecordEvents {
            workers = Collections.unmodifiableSortedMap(new TreeMap<>(workers));
            repairs = List.copyOf(repairs);
        }
    }

    /** Announces a coordinator's address and supported feature level. */
    record AnnounceCoordinator(CoordinatorRecord coordinator) implements Command {}

    /** Deletes the record of a removed coordinator. */
    record ForgetCoordinator(String id) implements Command {}

    /** Raises the {@code FeatureLevel} that later entries may require. */
    record RaiseLevel(int level) implements Command {}
}
