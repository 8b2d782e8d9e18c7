package coop.sahkar.deploy.cli.batch;

import com.google.common.base.Strings;
import com.google.common.collect.ArrayListMultimap;
import com.google.common.collect.ListMultimap;
import java.util.ArrayDeque;
import java.util.Comparator;
import java.util.Deque;
import java.util.List;
import org.jspecify.annotations.Nullable;

/**
 * Orders rows so that a shared prefix is computed once. Pure; not thread-safe.
 *
 * <p>Rows that arrive at a pool together each compute their whole prompt. So the first row with a
 * prefix goes ahead, and the others follow as soon as it has finished, while the prefix is cached.
 * The pool routes them to the workers that hold it.
 */
final class PrefixScheduler {
    /** Pools share no shorter prefix. */
    private static final int MIN_SHARED_CHARS = 128;

    private final Deque<Row.Request> ready = new ArrayDeque<>();

    /** By the line of the row that they wait for. */
    private final ListMultimap<Integer, Row.Request> followers = ArrayListMultimap.create();

    private String lastPrompt = "";

    /** Adds the next part of the file. */
    void addAll(List<Row.Request> rows) {
        List<Row.Request> sorted =
                rows.stream().sorted(Comparator.comparing(Row.Request::prompt)).toList();
        int[] shared = new int[sorted.size()];
        for (int i = 0; i < shared.length; i++) {
            Row.Request row = sorted.get(i);
            shared[i] = Strings.commonPrefix(lastPrompt, row.prompt()).length();
            lastPrompt = row.prompt();
            // The leader is the nearest row for which much of this prefix was new.
            int leader = i - 1;
            while (leader >= 0 && shared[leader] + MIN_SHARED_CHARS > shared[i]) {
                leader--;
            }
            if (leader < 0) {
                ready.add(row);
            } else {
                followers.put(sorted.get(leader).line(), row);
            }
        }
    }

    /** Removes the next row to send; null if all wait for others. */
    Row.@Nullable Request poll() {
        return ready.poll();
    }

    void onFinished(Row.Request row) {
        followers.removeAll(row.line()).reversed().forEach(ready::addFirst);
    }
}
