package coop.sahkar.coordinator.gateway;

import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.page.WorkerListing;
import org.jspecify.annotations.Nullable;

/**
 * Which part of a long list is wanted: {@code ?first=0&count=50&search=}.
 *
 * @param search a part of what is looked for; empty for all
 */
record PageRequest(int first, int count, String search) {
    private static final int USUAL_COUNT = 50;

    /**
     * Reads a request's.
     *
     * @throws InvalidRequestException if it wants what is no page
     */
    static PageRequest read(ServiceRequestContext context) {
        int first = number(context.queryParam("first"), 0);
        int count = number(context.queryParam("count"), USUAL_COUNT);
        if (first < 0 || count < 0 || count > WorkerListing.MOST) {
            throw new InvalidRequestException(
                    "count",
                    "'first' is a number from 0 on, and 'count' one up to %d."
                            .formatted(WorkerListing.MOST));
        }
        String search = context.queryParam("search");
        return new PageRequest(first, count, search == null ? "" : search);
    }

    private static int number(@Nullable String given, int usual) {
        if (given == null) {
            return usual;
        }
        try {
            return Integer.parseInt(given);
        } catch (NumberFormatException _) {
            return -1;
        }
    }
}
