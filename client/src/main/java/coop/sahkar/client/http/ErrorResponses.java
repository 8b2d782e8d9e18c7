package coop.sahkar.client.http;

import coop.sahkar.client.json.Json;
import coop.sahkar.client.provider.Failure;
import coop.sahkar.client.provider.FailureKind;
import java.time.Duration;
import java.time.Instant;
import java.util.List;
import java.util.Optional;
import java.util.function.Function;

/** What a service means by a status and an error body. */
final class ErrorResponses {
    private static final List<String> PLACES =
            List.of("message", "code", "type", "status", "details", "detail", "metadata");

    private ErrorResponses() {}

    /**
     * A refusal by status.
     *
     * @param name of the service, for the sentence
     * @param header its headers by name
     * @param body as far as it was read; need not be JSON
     */
    static Failure of(
            String name,
            int status,
            Function<String, Optional<String>> header,
            String body,
            Instant now) {
        Json json = Json.parse(body).orElse(new Json(null));
        Json root = json.get(0).isObject() ? json.get(0) : json;
        Json error = root.get("error");
        if (status >= 300 && status < 400) {
            return Failure.of(
                    FailureKind.BROKEN,
                    "%s redirects to %s, which is not followed with a key; set the base URL to where it lives."
                            .formatted(name, quoted(header.apply("location").orElse("nowhere"))));
        }
        String said = said(root, json.isPresent() ? "" : body);
        ErrorClassification meaning =
                ErrorClassification.of(status, error.get("param").text(), said);
        boolean never = header.apply("x-should-retry").filter("false"::equals).isPresent();
        return failure(meaning, "%s: %s".formatted(name, words(status, root, error)))
                .field(error.get("param").text())
                .retryAfter(
                        RetryDelays.ofRefusal(header, root, now)
                                .filter(rest -> isBelievable(rest, meaning.kind())))
                .again(meaning.again() && !never);
    }

    /** Some name seconds beside a limit of the day. */
    private static boolean isBelievable(Duration rest, FailureKind kind) {
        return kind != FailureKind.QUOTA || rest.toMinutes() >= 1;
    }

    /** A failure told in the middle of a stream, with status 200. */
    static Failure inStream(String name, Json error) {
        int status =
                switch (error.get("type").text()) {
                    case "overloaded_error", "api_error", "server_error" -> 529;
                    case "rate_limit_error" -> 429;
                    case "authentication_error", "permission_error" -> 401;
                    case "not_found_error" -> 404;
                    case "invalid_request_error" -> 400;
                    default -> status(error.get("code").text());
                };
        String field = error.get("param").text();
        ErrorClassification meaning =
                ErrorClassification.of(status == 0 ? 400 : status, field, said(error, ""));
        if (status == 0 && meaning.kind() == FailureKind.BAD_REQUEST) {
            meaning = ErrorClassification.of(529, field, "");
        }
        String message = error.get("message").text() + (error.isObject() ? "" : error.text());
        return failure(
                        meaning,
                        "%s: %s"
                                .formatted(
                                        name,
                                        message.isBlank()
                                                ? "failed without a reason"
                                                : quoted(message)))
                .field(field);
    }

    private static int status(String code) {
        return code.matches("[45]\\d\\d") ? Integer.parseInt(code) : 0;
    }

    private static Failure failure(ErrorClassification meaning, String message) {
        Failure failure = Failure.of(meaning.kind(), message).again(meaning.again());
        return meaning.elsewhere() ? failure.ownLimit() : failure;
    }

    /** Where services write why. What a model wrote, or the caller, stands in other places. */
    private static String said(Json root, String plain) {
        StringBuilder said = new StringBuilder();
        for (Json place : List.of(root, root.get("error"))) {
            for (String name : PLACES) {
                Json text = place.get(name);
                said.append(text.text().isEmpty() ? Json.write(text) : text.text()).append('\n');
            }
        }
        return said.append(root.get("error").text()).append(root.text()).append(plain).toString();
    }

    private static String words(int status, Json root, Json error) {
        for (Json place :
                List.of(error.get("message"), error, root.get("message"), root.get("detail"))) {
            if (!place.text().isBlank()) {
                return "%s (HTTP %s)".formatted(quoted(place.text()), status);
            }
        }
        return "HTTP %s without a reason".formatted(status);
    }

    /** A service's own words, on one line and not too many. */
    static String quoted(String text) {
        String line = text.replaceAll("[\\p{Cntrl}\\s]+", " ").strip();
        return line.length() <= ResponseLimits.MAX_QUOTED_CHARS
                ? line
                : line.substring(0, ResponseLimits.MAX_QUOTED_CHARS) + "…";
    }
}
