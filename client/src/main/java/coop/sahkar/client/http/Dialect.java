package coop.sahkar.client.http;

import coop.sahkar.client.json.Json;
import coop.sahkar.client.provider.AnswerEvent;
import coop.sahkar.client.provider.Call;
import java.util.List;
import java.util.SortedMap;
import java.util.stream.Stream;

/** How a family of services writes requests and answers. */
interface Dialect {
    /** Where a call goes, behind the base URL. */
    String path(Call call);

    /** What is sent there. */
    String body(Call call);

    /** Headers of every request, the key among them. */
    SortedMap<String, String> headers();

    /** Reads one answer. */
    ResponseParser reading(String service);

    /** One answer being read. Used by one thread. */
    interface ResponseParser {
        /**
         * What an event of the stream means.
         *
         * @throws MalformedResponseException if it cannot be understood
         */
        List<AnswerEvent> event(String name, String data) throws MalformedResponseException;

        /**
         * What an answer in one piece means.
         *
         * @throws MalformedResponseException if it cannot be understood
         */
        List<AnswerEvent> whole(Json body) throws MalformedResponseException;

        /** What it means that the stream ends here; nothing if all was said before. */
        List<AnswerEvent> end();

        /** Of an answer that came in one piece and failed nothing is told but that. */
        default List<AnswerEvent> wholeOr(List<AnswerEvent> told, List<AnswerEvent> end) {
            if (end.stream().anyMatch(AnswerEvent.Failed.class::isInstance)) {
                return end;
            }
            return Stream.concat(told.stream(), end.stream()).toList();
        }
    }
}
