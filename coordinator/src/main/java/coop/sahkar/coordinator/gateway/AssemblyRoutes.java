package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.AdminEndpoint.AdminRequest;
import coop.sahkar.governance.vote.Proposal;
import coop.sahkar.governance.vote.Proposal.Change;
import coop.sahkar.proto.v1.PolicySetting;
import coop.sahkar.proto.v1.ProposalMessage;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.function.IntFunction;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** What members decide together, and who somebody is. */
final class AssemblyRoutes {
    private static final int INVITED_MINUTES = 60;

    private final AccountService desk;
    private final IntFunction<String> invitation;

    /**
     * @param invitation a token for one worker, good for so many minutes
     */
    AssemblyRoutes(AccountService desk, IntFunction<String> invitation) {
        this.desk = desk;
        this.invitation = invitation;
    }

    /** By path. */
    Map<String, HttpService> services() {
        return Map.of(
                "/v1/account",
                new AdminEndpoint(Map.of(HttpMethod.GET, this::account)),
                "/v1/join-tokens",
                new AdminEndpoint(Map.of(HttpMethod.POST, this::invite)),
                "/v1/proposals",
                new AdminEndpoint(
                        Map.of(HttpMethod.GET, this::list, HttpMethod.POST, this::propose)),
                "/v1/proposals/{id}/vote",
                new AdminEndpoint(Map.of(HttpMethod.POST, this::vote)));
    }

    /** Whose key was shown, and what it may do. */
    private HttpResponse account(AdminRequest asked) {
        Caller caller = asked.caller();
        ObjectNode json = Json.object().put("object", "account");
        json.put("account", caller.keyed() ? caller.name() : null);
        json.put("role", caller.keyed() ? caller.role().word() : null);
        json.put("tier", caller.tier().name());
        json.put("votes", caller.ownsKeys());
        json.put("invites", desk.invites(caller));
        return Json.response(200, json);
    }

    private HttpResponse invite(AdminRequest asked) {
        desk.mustInvite(asked.caller());
        ObjectNode json = Json.object().put("object", "join_token");
        json.put("token", invitation.apply(INVITED_MINUTES));
        return Json.response(200, json.put("minutes", INVITED_MINUTES));
    }

    private HttpResponse list(AdminRequest asked) {
        ObjectNode json = Json.object().put("object", "list");
        json.put("members_decide", desk.policy().votes().membersDecide());
        ArrayNode data = json.putArray("data");
        desk.assembly().proposals().forEach(p -> data.add(json(p, asked.caller())));
        return Json.response(200, json);
    }

    private HttpResponse propose(AdminRequest asked) {
        JsonFields body = asked.body();
        List<Change> changes = new ArrayList<>();
        body.settings("changes").forEach((name, value) -> changes.add(new Change(name, value)));
        Proposal made = desk.assembly().propose(asked.caller(), body.text("why", ""), changes);
        return Json.response(200, json(made, asked.caller()));
    }

    private HttpResponse vote(AdminRequest asked) {
        JsonFields body = asked.body();
        if (!body.has("in_favour")) {
            throw new InvalidRequestException(
                    "in_favour", "in_favour is missing; it is true or false.");
        }
        Proposal now =
                desk.assembly().vote(asked.caller(), asked.named("id"), body.flag("in_favour"));
        return Json.response(200, json(now, asked.caller()));
    }

    private ObjectNode json(Proposal proposal, Caller caller) {
        ProposalMessage told = ProposalMessages.message(desk, proposal);
        ObjectNode json = Json.object().put("object", "proposal").put("id", told.getId());
        json.put("author", told.getAuthor());
        json.put("why", told.getWhy());
        Map<String, String> now = desk.policy().all();
        ArrayNode changes = json.putArray("changes");
        for (PolicySetting change : told.getChangesList()) {
            ObjectNode one = changes.addObject().put("name", change.getName());
            one.put("value", change.getValue());
            one.put("now", now.get(change.getName()));
        }
        json.put("opened_at", told.getOpenedAtMillis() / 1_000);
        json.put("closes_at", told.getClosesAtMillis() / 1_000);
        json.put("outcome", told.getOutcome());
        json.put("yes", told.getYes());
        json.put("no", told.getNo());
        json.put("members", told.getMembers());
        json.put("votes_needed", told.getVotesNeeded());
        json.put("log_index", told.getLogIndex() == 0 ? null : told.getLogIndex());
        json.put(
                "may_vote",
                proposal.open() && desk.assembly().voters(proposal).contains(caller.account()));
        json.put("own_vote", proposal.votes().get(caller.account()));
        return json;
    }
}
