package coop.sahkar.coordinator.gateway.admin;

import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.accounts.AccessControl;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.coordinator.limits.UsageSnapshot;
import coop.sahkar.coordinator.state.DashboardState;
import coop.sahkar.coordinator.state.MachineHistory;
import coop.sahkar.governance.GuestPolicy;
import coop.sahkar.governance.Moderation;
import coop.sahkar.governance.PolicySettings;
import coop.sahkar.governance.ledger.ActivityHistory;
import coop.sahkar.governance.reply.AccountReplies.TierLimits;
import coop.sahkar.governance.reply.AccountReplies.Usage;
import coop.sahkar.governance.reply.ListReply;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.proto.v1.ModelStatus;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Serves the pool's policy as JSON (limits, data retention, and who can see what) and the callers'
 * usage.
 */
public final class PolicyPage {
    private static final String IN_BACKUPS =
            "; longer in earlier backups, and in the Raft log until it is compacted";

    private final GatewayPool pool;
    private final AccessControl accessControl;

    public PolicyPage(GatewayPool pool) {
        this.pool = pool;
        this.accessControl = pool.accessControl();
    }

    /** {@code GET /v1/policy}: public, no API key required. */
    public HttpResponse policy(ServiceRequestContext context) {
        PolicySettings settings = accessControl.accounts().policy();
        ObjectNode page = Json.object();
        page.put("object", "policy");
        page.put("anonymous", settings.access().anonymous());
        ObjectNode tiers = page.putObject("tiers");
        settings.access()
                .tiers()
                .values()
                .forEach(
                        tier -> tiers.putPOJO(tier.name(), TierLimits.of(tier, settings.policy())));
        putLogging(page.putObject("logged"));
        putRetention(page.putArray("retained"), settings);
        putStored(page.putArray("stored"), settings.access().guests());
        putVisibility(page.putObject("seen_by"), settings.access().guests());
        putWithdrawal(page.putObject("withdrawal"), settings);
        putDecisions(page.putObject("decisions"), settings, Callers.visibility(context));
        return Json.response(200, page);
    }

    private void putWithdrawal(ObjectNode json, PolicySettings settings) {
        json.put("notice_seconds", settings.policy().withdrawalNoticeSeconds());
        json.put(
                "words",
                "The minimum notice before a model is withdrawn. It is announced here, in"
                        + " withdrawn_at of GET /v1/models, and in the Sunset header of the model's"
                        + " responses. A withdrawn model accepts no new requests; running ones"
                        + " have ten minutes to finish.");
        ArrayNode announced = json.putArray("announced");
        for (ModelStatus model : pool.models()) {
            if (model.getGoneAtMillis() != 0) {
                announced
                        .addObject()
                        .put("model", model.getModelId())
                        .put("withdrawn_at", model.getGoneAtMillis() / 1_000);
            }
        }
    }

    private void putDecisions(ObjectNode json, PolicySettings settings, PageVisibility visibility) {
        json.put("by", settings.votes().membersDecide() ? "members" : "operators");
        ArrayNode proposed = json.putArray("proposed");
        AccountService accounts = accessControl.accounts();
        for (Proposal proposal : accounts.assembly().proposals()) {
            if (proposal.isOpen()) {
                ObjectNode entry = proposed.addObject().put("id", proposal.id());
                entry.put(
                        "why",
                        visibility == PageVisibility.NAMES
                                ? proposal.reason()
                                : ProposalMessages.publicRationale(proposal));
                ObjectNode changes = entry.putObject("changes");
                proposal.changes().forEach(change -> changes.put(change.name(), change.value()));
                entry.put("until", proposal.closesAtMillis() / 1_000);
            }
        }
    }

    private static void putLogging(ObjectNode json) {
        json.put("prompts", false);
        json.put("answers", false);
        json.put(
                "words",
                "Sahkar's logs name workers, sessions and failures, never prompts or completions. A donor can run a modified worker that stores or alters both; the pool cannot detect or prevent storing, and the times for workers below hold only for unmodified ones.");
    }

    private static void putRetention(ArrayNode list, PolicySettings settings) {
        list.addObject()
                .put("what", "conversations sent to POST /v1/responses, unless store is false")
                .put("where", "memory of the coordinator that answered")
                .put("seconds", GatewayLimits.STORED_RESPONSE_TTL_MILLIS / 1_000);
        list.addObject()
                .put("what", "events of a stream requested with x-sahkar-resumable, once complete")
                .put("where", "memory of the coordinator that answered")
                .put("seconds", GatewayLimits.FINISHED_STREAM_TTL_MILLIS / 1_000);
        list.addObject()
                .put("what", "events of such a stream whose client has disconnected")
                .put("where", "memory of the coordinator that answered")
                .put("seconds", GatewayLimits.RECONNECT_TIMEOUT_MILLIS / 1_000);
        list.addObject()
                .put("what", "a request that a guest's worker served, with its response")
                .put("where", "memory of the coordinator that answered")
                .put("seconds", 2 * GatewayLimits.REPLAY_MILLIS / 1_000)
                .put("words", "half of that time for a report, and half for a replay");
        list.addObject()
                .put("what", "the KV cache of a finished chat, to speed up its next turn")
                .put(
                        "where",
                        settings.policy().cacheOnDisk()
                                ? "memory and encrypted files of the workers that answered"
                                : "memory of the workers that answered")
                .put("seconds", settings.policy().prefixCacheMillis() / 1_000);
        list.addObject()
                .put(
                        "what",
                        "hidden states of a running generation, from which text can be reconstructed")
                .put("where", "memory and private files of the workers that answer")
                .put("seconds", 0)
                .put("words", "deleted when the generation ends");
        list.addObject()
                .put(
                        "what",
                        "numbers of requests and tokens of each account, or of each address without a key")
                .put("where", "memory of the coordinators")
                .put("seconds", 24 * 60 * 60);
    }

    /** Lists replicated data, which has no fixed lifetime. */
    private static void putStored(ArrayNode list, GuestPolicy guests) {
        putStored(
                list,
                "members' names, machines' ids, and the credits that each account earns and spends per day; a guest appears by account id, unless an older release created the account",
                "permanently");
        putStored(
                list,
                "a guest's name, keys and last active day, and a keyed hash of the network from which the guest signed up",
                (guests.idleDays() == 0
                                ? "until the account is deleted"
                                : "until the account is deleted, or idle for %d days"
                                        .formatted(guests.idleDays()))
                        + IN_BACKUPS);
        putStored(
                list,
                "blocked networks, with the reason",
                "until the block expires or is lifted" + IN_BACKUPS);
        putStored(
                list,
                "reports of responses and findings of replays: time, category, donors, and a keyed hash of the caller, without text",
                "%d days".formatted(TimeUnit.MILLISECONDS.toDays(Moderation.Report.LIFETIME_MILLIS))
                        + IN_BACKUPS);
        putStored(
                list,
                "each machine's name, address and owner",
                "until the pool forgets the machine" + IN_BACKUPS);
        putStored(
                list,
                "each machine's tokens and time online per day, which its donor sees",
                "its last %d days with activity, until the pool forgets the machine"
                                .formatted(MachineHistory.DAYS)
                        + IN_BACKUPS);
        putStored(
                list,
                "an account's optional public name, which anyone sees beside its credits, and a guest's application for membership, which members see",
                "until its holder removes it, or the account is deleted" + IN_BACKUPS);
        putStored(
                list,
                "each account's token count of the day",
                "until a later day's counts replace it");
        putStored(
                list,
                "the pool's numbers of requests and tokens per minute, without accounts",
                "the last %d minutes with activity".formatted(ActivityHistory.MAX_MINUTES));
        putStored(
                list,
                "when machines joined, left or were excluded, and repairs of responses",
                "the last %d events, and each machine's last change"
                        .formatted(DashboardState.MAX_EVENTS));
    }

    private static void putStored(ArrayNode list, String what, String retention) {
        list.addObject()
                .put("what", what)
                .put("where", "disks and backups of the coordinators")
                .put("words", retention);
    }

    private static void putVisibility(ObjectNode json, GuestPolicy guests) {
        json.put(
                "coordinator",
                "prompts and completions, on the coordinator that receives the request");
        json.put(
                "workers",
                "Every worker that serves a request can read its prompt and completion: the first one"
                        + " as text, the others as token ids or hidden states. Its donor can store and alter them.");
        json.put(
                "guests",
                guests.needConsent()
                        ? "Guests are strangers for whom no member vouches. Their workers serve visitors' and guests' requests without tools, and others only if served_by names @anyone or the guest. Set served_by to @members to keep a request from them."
                        : "Guests are strangers for whom no member vouches. Their workers, if the pool has any, may serve every request. Set served_by to @members to keep a request from them.");
        json.put(
                "replays",
                "Members' workers recompute a sample of the responses that guests' workers served, and those that are reported, unless served_by excludes members. They can then read the prompt and completion. Most responses are not checked, and none before it is sent.");
        json.put(
                "address",
                "only the coordinators; workers see a pseudonym of the account, and the request's served_by list. A donor's address is also seen by operators, and by workers that are neighbours in a route or share a download");
    }

    /**
     * {@code GET /v1/usage}: the caller's own usage, or that of all accounts with {@code
     * ?all=true}.
     */
    public HttpResponse usage(ServiceRequestContext context) {
        Caller caller = Callers.of(context);
        boolean all = "true".equals(context.queryParam("all"));
        if (all && !caller.isOperator()) {
            return OpenAiErrors.forbidden(
                    "Only an operator's key shows what others have used.", "all");
        }
        Optional<List<UsageSnapshot>> used = accessControl.usage().get();
        if (used.isEmpty()) {
            return OpenAiErrors.response(Problems.notLeader());
        }
        return Json.reply(
                ListReply.of(
                        used.get().stream()
                                .filter(entry -> all || entry.account().equals(caller.account()))
                                .map(this::describe)
                                .toList()));
    }

    private Usage describe(UsageSnapshot used) {
        AccountService accounts = accessControl.accounts();
        return new Usage(
                "usage",
                accounts.nameOf(used.account()),
                accounts.tierOf(used.account()),
                used.requestsThisMinute(),
                used.tokensThisMinute(),
                used.tokensToday(),
                used.sessions());
    }
}
