package coop.sahkar.coordinator.gateway.admin;

import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.control.LedgerPages;
import coop.sahkar.coordinator.gateway.admin.AdminEndpoint.AdminRequest;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.http.GuestView;
import coop.sahkar.coordinator.gateway.http.OpenAiErrors;
import coop.sahkar.coordinator.gateway.http.Viewers;
import coop.sahkar.coordinator.gateway.http.VisibilityPolicy;
import coop.sahkar.coordinator.gateway.page.PageVisibility;
import coop.sahkar.coordinator.state.PoolState;
import coop.sahkar.governance.Account;
import coop.sahkar.governance.ledger.AccountName;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.LedgerAccount;
import coop.sahkar.proto.v1.LedgerAmount;
import coop.sahkar.proto.v1.LedgerHead;
import coop.sahkar.proto.v1.LedgerPart;
import coop.sahkar.proto.v1.LedgerPosting;
import coop.sahkar.proto.v1.LedgerRequest;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.function.UnaryOperator;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * {@code GET /v1/ledger}: what each account has earned and spent, or the details of one account.
 */
public final class LedgerRoute {
    public static final String PATH = "/v1/ledger";

    private final AccountService accounts;
    private final VisibilityPolicy visibilityRules;
    private final Time time;

    public LedgerRoute(AccountService accounts, VisibilityPolicy visibilityRules, Time time) {
        this.accounts = accounts;
        this.visibilityRules = visibilityRules;
        this.time = time;
    }

    public HttpService service() {
        return new AdminEndpoint(Map.of(HttpMethod.GET, this::read));
    }

    private HttpResponse read(AdminRequest request) {
        PageVisibility visibility = visibilityRules.visibility(request.context());
        String account = request.context().queryParam("account");
        Optional<String> guest = Callers.guest(request.context()).map(GuestView::account);
        boolean visible =
                account == null
                        ? visibility != PageVisibility.NOTHING
                        : visibility == PageVisibility.NAMES || guest.equals(Optional.of(account));
        if (!visible) {
            return guest.isPresent()
                    ? OpenAiErrors.forbidden(
                            "This pool shows that only to its members; ?account=%s shows your account."
                                    .formatted(guest.get()),
                            "account")
                    : OpenAiErrors.response(
                            Problem.of(
                                    Problem.Kind.UNAUTHORIZED,
                                    "The ledger is open to callers with a member's API key only."));
        }
        if (account != null && !AccountName.isValid(account)) {
            throw new InvalidRequestException("account", "Invalid ledger account name.");
        }
        PageRequest page = PageRequest.parse(request.context());
        boolean earnersOnly = "true".equals(request.context().queryParam("givers"));
        LedgerPart.Builder ledger = LedgerPart.newBuilder();
        PoolState state = accounts.localState();
        new LedgerPages(
                        state,
                        LedgerRequest.newBuilder()
                                .setAccount(account == null ? "" : account)
                                .setPostings(account != null)
                                .build(),
                        Viewers.of(request.context()),
                        time.unixMillis())
                .forEach(ledger::mergeFrom);
        UnaryOperator<String> names =
                recordName -> {
                    String name = state.accounts().nameOf(recordName);
                    return visibility == PageVisibility.NAMES || guest.equals(Optional.of(name))
                            ? name
                            : label(recordName);
                };
        return Json.response(200, json(ledger, earnersOnly, page, names));
    }

    private String label(String account) {
        if (account.startsWith(AccountName.WORKER_PREFIX)) {
            String worker = account.substring(AccountName.WORKER_PREFIX.length());
            return AccountName.WORKER_PREFIX + visibilityRules.names().pseudonym(worker);
        }
        return account.equals(AccountName.COMMONS) || account.equals(LedgerPages.CLEARING_ACCOUNT)
                ? account
                : visibilityRules.names().pseudonym(account);
    }

    private ObjectNode json(
            LedgerPart.Builder ledger,
            boolean earnersOnly,
            PageRequest page,
            UnaryOperator<String> names) {
        ObjectNode json = Json.object().put("object", "ledger");
        LedgerHead head = ledger.getHead();
        json.put("at", head.getAtMillis() / 1_000);
        json.put("sum_micros", head.getSumMicros());
        json.put("earned_micros", head.getEarnedMicros());
        String search = page.search().toLowerCase(Locale.ROOT);
        List<ObjectNode> found =
                ledger.getAccountsList().stream()
                        .filter(entry -> !earnersOnly || hasEarned(entry.getName()))
                        .filter(entry ->
                                names.apply(entry.getName())
                                        .toLowerCase(Locale.ROOT)
                                        .contains(search))
                        .map(entry -> account(entry, names))
                        .toList();
        json.put("total", found.size());
        json.putArray("data")
                .addAll(found.stream().skip(page.first()).limit(page.count()).toList());
        ArrayNode postings = json.putArray("postings");
        for (LedgerPosting posting : ledger.getPostingsList()) {
            ObjectNode entry = postings.addObject().put("at", posting.getAtMillis() / 1_000);
            entry.put("coordinator", posting.getCoordinator());
            entry.put("batch", posting.getSequence());
            entry.put("earned_micros", sum(posting.getEarnedList()));
            entry.put("spent_micros", sum(posting.getSpentList()));
        }
        return json;
    }

    /** Also true for a new donor, whose credits others see only from the next posting. */
    private boolean hasEarned(String name) {
        PoolState state = accounts.localState();
        return state.ledger().account(LedgerPages.recordName(state, name)).earnedMicros() > 0;
    }

    private static long sum(List<LedgerAmount> amounts) {
        return amounts.stream().mapToLong(LedgerAmount::getMicros).sum();
    }

    private ObjectNode account(LedgerAccount account, UnaryOperator<String> names) {
        ObjectNode json = Json.object().put("account", names.apply(account.getName()));
        json.put(
                "public_name",
                accounts.localState()
                        .accounts()
                        .findByRecordName(account.getName())
                        .map(Account::publicName)
                        .filter(name -> !name.isEmpty())
                        .orElse(null));
        json.put("balance_micros", account.getBalanceMicros());
        json.put("earned_micros", account.getEarnedMicros());
        json.put("spent_micros", account.getSpentMicros());
        if (account.getWeight() == 0) {
            json.putNull("turns").putNull("priority");
        } else {
            int minWeight = accounts.localState().policy().ledger().minWeight();
            json.put("turns", account.getWeight())
                    .put("priority", (double) account.getWeight() / minWeight);
        }
        json.put("workers", account.getWorkersCount());
        return json;
    }
}
