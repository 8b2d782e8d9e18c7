package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.control.LedgerPages;
import coop.sahkar.coordinator.gateway.AdminEndpoint.AdminRequest;
import coop.sahkar.coordinator.page.PageVisibility;
import coop.sahkar.governance.ledger.AccountName;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.LedgerAccount;
import coop.sahkar.proto.v1.LedgerAmount;
import coop.sahkar.proto.v1.LedgerHead;
import coop.sahkar.proto.v1.LedgerPart;
import coop.sahkar.proto.v1.LedgerPosting;
import coop.sahkar.proto.v1.LedgerRequest;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.function.UnaryOperator;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/** {@code GET /v1/ledger}: who gave and who used, or all that is known of one account. */
final class LedgerRoute {
    static final String PATH = "/v1/ledger";

    private final AccountService desk;
    private final VisibilityPolicy onlookers;

    LedgerRoute(AccountService desk, VisibilityPolicy onlookers) {
        this.desk = desk;
        this.onlookers = onlookers;
    }

    HttpService service() {
        return new AdminEndpoint(Map.of(HttpMethod.GET, this::read));
    }

    private HttpResponse read(AdminRequest asked) {
        PageVisibility sight = onlookers.sight(asked.caller());
        String account = asked.context().queryParam("account");
        if (sight == PageVisibility.NOTHING || (account != null && sight != PageVisibility.NAMES)) {
            return OpenAiErrors.response(
                    Problem.of(
                            Problem.Kind.UNAUTHORIZED,
                            "The books are open to callers with an API key only."));
        }
        if (account != null && !AccountName.valid(account)) {
            throw new InvalidRequestException(
                    "account", "No account of the ledger can be called so.");
        }
        PageRequest wish = PageRequest.read(asked.context());
        boolean givers = "true".equals(asked.context().queryParam("givers"));
        LedgerPart.Builder books = LedgerPart.newBuilder();
        new LedgerPages(
                        desk.known(),
                        LedgerRequest.newBuilder()
                                .setAccount(account == null ? "" : account)
                                .setPostings(account != null)
                                .build())
                .forEach(books::mergeFrom);
        return Json.response(200, json(books, givers, wish, name -> seen(name, sight)));
    }

    /** What somebody who sees this much calls an account: machines and people have names. */
    private String seen(String account, PageVisibility sight) {
        if (account.startsWith(AccountName.WORKER)) {
            String worker = account.substring(AccountName.WORKER.length());
            return AccountName.WORKER + onlookers.names().seen(worker, sight);
        }
        return account.equals(AccountName.COMMONS)
                ? account
                : onlookers.names().seen(account, sight);
    }

    private ObjectNode json(
            LedgerPart.Builder books,
            boolean givers,
            PageRequest wish,
            UnaryOperator<String> names) {
        ObjectNode json = Json.object().put("object", "ledger");
        LedgerHead head = books.getHead();
        json.put("at", head.getAtMillis() / 1_000);
        json.put("sum_micros", head.getSumMicros());
        json.put("earned_micros", head.getEarnedMicros());
        String search = wish.search().toLowerCase(Locale.ROOT);
        List<ObjectNode> found =
                books.getAccountsList().stream()
                        .filter(one -> !givers || one.getEarnedMicros() > 0)
                        .filter(one ->
                                names.apply(one.getName())
                                        .toLowerCase(Locale.ROOT)
                                        .contains(search))
                        .map(one -> account(one, names))
                        .toList();
        json.put("total", found.size());
        json.putArray("data")
                .addAll(found.stream().skip(wish.first()).limit(wish.count()).toList());
        ArrayNode postings = json.putArray("postings");
        for (LedgerPosting posting : books.getPostingsList()) {
            ObjectNode one = postings.addObject().put("at", posting.getAtMillis() / 1_000);
            one.put("coordinator", posting.getCoordinator());
            one.put("batch", posting.getSequence());
            one.put("earned_micros", sum(posting.getEarnedList()));
            one.put("spent_micros", sum(posting.getSpentList()));
        }
        return json;
    }

    private static long sum(List<LedgerAmount> amounts) {
        return amounts.stream().mapToLong(LedgerAmount::getMicros).sum();
    }

    private static ObjectNode account(LedgerAccount account, UnaryOperator<String> names) {
        ObjectNode json = Json.object().put("account", names.apply(account.getName()));
        json.put("balance_micros", account.getBalanceMicros());
        json.put("earned_micros", account.getEarnedMicros());
        json.put("spent_micros", account.getSpentMicros());
        json.put("turns", account.getWeight());
        json.put("workers", account.getWorkersCount());
        return json;
    }
}
