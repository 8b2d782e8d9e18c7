package coop.sahkar.coordinator.gateway.admin;

import com.google.common.base.Enums;
import com.google.common.base.Splitter;
import coop.sahkar.coordinator.accounts.PeopleFilter;
import coop.sahkar.coordinator.accounts.PeopleFilter.State;
import coop.sahkar.coordinator.accounts.PeopleService;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.governance.Role;
import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Parses a filter of accounts, which is a list's query or an action's field {@code filter}. */
final class PeopleFilters {
    private static final List<String> CONDITIONS =
            List.of("search", "role", "state", "invitation", "network", "since", "until");

    private PeopleFilters() {}

    /** An action must not select more because a condition is misspelled or missing. */
    static PeopleFilter ofAction(Map<String, String> values) {
        if (!values.keySet().stream()
                        .allMatch(name -> CONDITIONS.contains(name) || name.equals("except"))
                || CONDITIONS.stream().allMatch(name -> text(values, name).isEmpty())) {
            throw new InvalidRequestException(
                    "filter",
                    "filter has one or more of %s, and may have except."
                            .formatted(String.join(", ", CONDITIONS)));
        }
        return parse(values);
    }

    static PeopleFilter parse(Map<String, String> values) {
        List<State> states = new ArrayList<>();
        choice(values, "state", State.class).ifPresent(states::add);
        if (text(values, "suspended").equals("true")) {
            states.add(State.SUSPENDED);
        }
        if (text(values, "applicants").equals("true")) {
            states.add(State.APPLICANT);
        }
        List<String> except =
                Splitter.on(',')
                        .trimResults()
                        .omitEmptyStrings()
                        .splitToList(text(values, "except"));
        if (except.size() > PeopleService.MAX_NAMES) {
            throw new InvalidRequestException(
                    "except",
                    "except names at most %d accounts.".formatted(PeopleService.MAX_NAMES));
        }
        return new PeopleFilter(
                text(values, "search"),
                choice(values, "role", Role.class),
                states,
                text(values, "invitation"),
                text(values, "network"),
                seconds(values, "since").orElse(0L) * 1_000,
                seconds(values, "until").map(last -> last * 1_000 + 999).orElse(Long.MAX_VALUE),
                except);
    }

    private static String text(Map<String, String> values, String name) {
        return values.getOrDefault(name, "").strip();
    }

    static <E extends Enum<E>> Optional<E> choice(
            Map<String, String> values, String name, Class<E> type) {
        String text = text(values, name).toUpperCase(Locale.ROOT).replace('-', '_');
        Optional<E> chosen = Enums.getIfPresent(type, text).toJavaUtil();
        if (chosen.isEmpty() && !text.isEmpty()) {
            String choices =
                    Stream.of(type.getEnumConstants())
                            .map(one -> one.name().toLowerCase(Locale.ROOT))
                            .collect(Collectors.joining(", "));
            throw new InvalidRequestException(
                    name, "%s must be one of %s.".formatted(name, choices));
        }
        return chosen;
    }

    private static Optional<Long> seconds(Map<String, String> values, String name) {
        String text = text(values, name);
        if (!text.matches("[0-9]{0,12}")) {
            throw new InvalidRequestException(name, name + " must be a time in Unix seconds.");
        }
        return text.isEmpty() ? Optional.empty() : Optional.of(Long.parseLong(text));
    }
}
