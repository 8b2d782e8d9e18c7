package coop.sahkar.client.http;

import coop.sahkar.client.json.Json;
import coop.sahkar.client.provider.AnswerEvent;
import coop.sahkar.client.provider.Call;
import java.util.List;
import java.util.SortedMap;
import java.util.stream.Stream;

/** The request and response format of a family of HTTP APIs. */
interface Dialect {
    /** Returns the request path, relative to the base URL. */
    String path(Call call);

    /** Returns the JSON request body. */
    String body(Call call);

    /** Returns the headers of every request, including the API key. */
    SortedMap<String, String> headers();

    /** Creates a parser for one response. */
    ResponseParser newParser(String service);

    /** Parses one response. Not thread-safe. */
    interface ResponseParser {
        /**
         * Parses one server-sent event.
         *
         * @throws MalformedResponseException if it is malformed
         */
        List<AnswerEvent> parseEvent(String name, String data) throws MalformedResponseException;

        /**
         * Parses a non-streamed response.
         *
         * @throws MalformedResponseException if it is malformed
         */
        List<AnswerEvent> parseBody(Json body) throws MalformedResponseException;

        /**
         * Returns the final events for a stream that ends here; empty if they were already emitted.
         */
        List<AnswerEvent> onEndOfStream();

        /** Joins the events of a non-streamed response; if it failed, returns only the failure. */
        default List<AnswerEvent> eventsOrFailure(
                List<AnswerEvent> events, List<AnswerEvent> endEvents) {
            if (endEvents.stream().anyMatch(AnswerEvent.Failed.class::isInstance)) {
                return endEvents;
            }
            return Stream.concat(events.stream(), endEvents.stream()).toList();
        }
    }
}
