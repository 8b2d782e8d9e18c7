package coop.sahkar.governance.reply;

import java.util.List;

/** A list, in the form of OpenAI's API. */
public record ListReply<T>(String object, List<T> data) {
    public static <T> ListReply<T> of(List<T> data) {
        return new ListReply<>("list", data);
    }
}
