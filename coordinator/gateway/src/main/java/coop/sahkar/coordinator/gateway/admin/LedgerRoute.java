package coop.sahkar.coordinator.gateway.admin;

import static coop.sahkar.governance.reply.ReplyJson.unlessEmpty;
import static coop.sahkar.governance.reply.ReplyJson.unlessZero;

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
import coop.sahkar.governance.ledger.AccountName;
import coop.sahkar.governance.reply.LedgerReplies.Balance;
import coop.sahkar.governance.reply.LedgerReplies.LedgerPage;
import coop.sahkar.governance.reply.LedgerReplies.Posting;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.LedgerAccount;
import coop.sahkar.proto.v1.LedgerAmount;
import coop.sahkar.proto.v1.LedgerHead;
import coop.sahkar.proto.v1.LedgerPart;
import coop.sahkar.proto.v1.LedgerRequest;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.function.UnaryOperator;
import java.util.stream.Stream;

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
        return Json.reply(page(ledger, earnersOnly, page, names));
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

    private LedgerPage page(
            LedgerPart.Builder ledger,
            boolean earnersOnly,
            PageRequest page,
            UnaryOperator<String> names) {
        String search = page.search().toLowerCase(Locale.ROOT);
        List<Balance> found =
                ledger.getAccountsList().stream()
                        .filter(entry -> !earnersOnly || hasEarned(entry.getName()))
                        .map(entry -> balance(entry, names))
                        .filter(balance ->
                                Stream.concat(
                                                Stream.of(balance.account()),
                                                balance.publicName().stream())
                                        .anyMatch(name ->
                                                name.toLowerCase(Locale.ROOT).contains(search)))
                        .toList();
        List<Posting> postings =
                ledger.getPostingsList().stream()
                        .map(posting ->
                                new Posting(
                                        posting.getAtMillis() / 1_000,
                                        posting.getCoordinator(),
                                        posting.getSequence(),
                                        sum(posting.getEarnedList()),
                                        sum(posting.getSpentList())))
                        .toList();
        LedgerHead head = ledger.getHead();
        return new LedgerPage(
                "ledger",
                head.getAtMillis() / 1_000,
                head.getSumMicros(),
                head.getEarnedMicros(),
                found.size(),
                found.stream().skip(page.first()).limit(page.count()).toList(),
                postings);
    }

    /** Also true for a new donor, whose credits others see only from the next posting. */
    private boolean hasEarned(String name) {
        PoolState state = accounts.localState();
        return state.ledger().account(LedgerPages.recordName(state, name)).earnedMicros() > 0;
    }

    private static long sum(List<LedgerAmount> amounts) {
        return amounts.stream().mapToLong(LedgerAmount::getMicros).sum();
    }

    private Balance balance(LedgerAccount account, UnaryOperator<String> names) {
        PoolState state = accounts.localState();
        Optional<Long> turns = unlessZero(account.getWeight());
        return new Balance(
                names.apply(account.getName()),
                state.accounts()
                        .findByRecordName(account.getName())
                        .flatMap(holder -> unlessEmpty(holder.publicName())),
                account.getBalanceMicros(),
                account.getEarnedMicros(),
                account.getSpentMicros(),
                turns,
                turns.map(weight -> (double) weight / state.policy().ledger().minWeight()),
                account.getWorkersCount());
    }
}
