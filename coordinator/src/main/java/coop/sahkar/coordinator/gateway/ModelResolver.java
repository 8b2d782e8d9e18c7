package coop.sahkar.coordinator.gateway;

import coop.sahkar.proto.v1.ModelStatus;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * Finds the model that a caller means: by its id or the beginning of one, by its name in whatever
 * case, or by what the operator says that it is called. What the pool itself calls a model comes
 * first. Thread-safe.
 */
final class ModelResolver {
    /** Digits of the hash that short ids have where a name does not tell models apart. */
    private static final int SHORT_HASH = 12;

    private static final int FEWEST_HASH = 8;

    /** Models that a sentence has room for. */
    private static final int MOST_LISTED = 10;

    private final GatewayPool pool;
    private final Map<String, String> aliases;

    /**
     * @param aliases models by what else they are called; there {@code *} stands for anything
     */
    ModelResolver(GatewayPool pool, Map<String, String> aliases) {
        this.pool = pool;
        this.aliases = aliases;
    }

    /** The models that a name can mean: none, one, or several of the same name. */
    List<ModelStatus> find(String named) {
        List<ModelStatus> found = ofPool(named);
        if (!found.isEmpty()) {
            return found;
        }
        return aliases.entrySet().stream()
                .filter(alias -> matches(alias.getKey(), named))
                .findFirst()
                .map(alias -> ofPool(alias.getValue()))
                .orElse(List.of());
    }

    /**
     * What a request says, with the pool's only model where it names none, as clients of servers
     * with a single one do.
     *
     * @throws InvalidRequestException if there is a choice, or nothing to choose
     */
    JsonFields asked(byte[] body) {
        JsonFields asked = RequestBody.parse(body);
        if (asked.text("model", "").isEmpty()) {
            List<String> all =
                    pool.models().stream()
                            .filter(model -> !Sunset.over(model, pool.time().unixMillis()))
                            .map(this::shortId)
                            .toList();
            if (all.size() != 1) {
                throw new InvalidRequestException("model", unnamed(all));
            }
            asked.object().put("model", all.getFirst());
        }
        return asked;
    }

    private static String unnamed(List<String> all) {
        if (all.isEmpty()) {
            return "model is missing, and this pool has no model now.";
        }
        String more = all.size() > MOST_LISTED ? ", …; GET /v1/models lists all." : ".";
        return "model is missing; name one of: "
                + String.join(", ", all.subList(0, Math.min(all.size(), MOST_LISTED)))
                + more;
    }

    private List<ModelStatus> ofPool(String named) {
        List<ModelStatus> found = pool.modelsNamed(named);
        if (!found.isEmpty()) {
            return found;
        }
        String lower = named.toLowerCase(Locale.ROOT);
        List<ModelStatus> inAnyCase =
                pool.models().stream()
                        .filter(model -> lower.equals(model.getName().toLowerCase(Locale.ROOT)))
                        .toList();
        int hash = named.indexOf('@') + 1;
        return hash > 0 && named.length() - hash >= FEWEST_HASH
                ? pool.models().stream()
                        .filter(model -> model.getModelId().startsWith(named))
                        .toList()
                : inAnyCase;
    }

    private static boolean matches(String pattern, String named) {
        StringBuilder regex = new StringBuilder();
        for (String part : pattern.split("\\*", -1)) {
            regex.append(regex.isEmpty() ? "" : ".*").append(Pattern.quote(part));
        }
        return Pattern.compile(regex.toString(), Pattern.CASE_INSENSITIVE).matcher(named).matches();
    }

    /** The id of the one model that a name means. */
    Optional<String> id(String named) {
        if (named.indexOf('@') > 0 && pool.contextLength(named) > 0) {
            return Optional.of(named); // an id already
        }
        List<ModelStatus> found = find(named);
        return found.size() == 1 ? Optional.of(found.getFirst().getModelId()) : Optional.empty();
    }

    /** What callers are to call a model: its name, unless others have the same. */
    String shortId(ModelStatus model) {
        String id = model.getModelId();
        int end = Math.min(id.length(), id.indexOf('@') + 1 + SHORT_HASH);
        return pool.modelsNamed(model.getName()).size() == 1
                ? model.getName()
                : id.substring(0, end);
    }
}
