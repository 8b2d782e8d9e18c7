package coop.sahkar.coordinator.gateway.admin;

import com.google.common.base.Splitter;
import com.linecorp.armeria.common.HttpMethod;
import com.linecorp.armeria.common.HttpResponse;
import com.linecorp.armeria.server.HttpService;
import coop.sahkar.coordinator.GatewayPool;
import coop.sahkar.coordinator.accounts.AccountService;
import coop.sahkar.coordinator.gateway.admin.AdminEndpoint.AdminRequest;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.governance.record.MerkleLog;
import coop.sahkar.governance.record.RecordPage;
import coop.sahkar.governance.record.RecordReader;
import coop.sahkar.governance.reply.LedgerReplies.IndexedEntry;
import coop.sahkar.governance.reply.LedgerReplies.RecordExcerpt;
import java.util.List;
import java.util.Map;
import java.util.OptionalLong;
import java.util.Set;

/** {@code GET /v1/record}: a page of the public record, oldest entry first, with a checkpoint. */
public final class RecordRoute {
    public static final String PATH = "/v1/record";

    private static final int DEFAULT_LIMIT = 50;
    private static final int MAX_KINDS = 16;

    private final GatewayPool pool;

    public RecordRoute(GatewayPool pool) {
        this.pool = pool;
    }

    public HttpService service() {
        return new AdminEndpoint(Map.of(HttpMethod.GET, this::read));
    }

    private HttpResponse read(AdminRequest request) {
        OptionalLong from = number(request, "from");
        OptionalLong before = number(request, "before");
        if (from.isPresent() && before.isPresent()) {
            throw new InvalidRequestException("before", "Specify 'from' or 'before', not both.");
        }
        int limit =
                Math.clamp(
                        number(request, "limit").orElse(DEFAULT_LIMIT), 0, RecordPage.MAX_ENTRIES);
        var kinds = new RecordPage.Kinds(kinds(request, "only"), kinds(request, "skip"));
        AccountService accounts = pool.accessControl().accounts();
        MerkleLog record = accounts.localState().governance().record();
        RecordReader reader = new RecordReader(record, accounts.segments());
        RecordPage page =
                from.isPresent()
                        ? RecordPage.from(reader, from.getAsLong(), limit, kinds)
                        : RecordPage.before(reader, before.orElse(record.size()), limit, kinds);
        List<IndexedEntry> entries =
                page.entries().entrySet().stream()
                        .map(entry -> new IndexedEntry(entry.getKey(), entry.getValue()))
                        .toList();
        return Json.reply(
                new RecordExcerpt(
                        "list",
                        record.size(),
                        record.bytes(),
                        pool.checkpoint(record),
                        page.start(),
                        page.end(),
                        entries));
    }

    private static OptionalLong number(AdminRequest request, String name) {
        String text = request.context().queryParam(name);
        if (text != null && !text.matches("[0-9]{1,18}")) {
            throw new InvalidRequestException(
                    name, "'%s' must be a whole number, 0 or more.".formatted(name));
        }
        return text == null ? OptionalLong.empty() : OptionalLong.of(Long.parseLong(text));
    }

    private static Set<String> kinds(AdminRequest request, String name) {
        List<String> types =
                Splitter.on(',')
                        .omitEmptyStrings()
                        .splitToList(request.context().queryParams().get(name, ""));
        if (types.size() > MAX_KINDS
                || !types.stream().allMatch(type -> type.matches("[a-z_]{0,32}"))) {
            throw new InvalidRequestException(
                    name,
                    "'%s' lists up to %d entry types or actions, such as posting,sign_up."
                            .formatted(name, MAX_KINDS));
        }
        return Set.copyOf(types);
    }
}
