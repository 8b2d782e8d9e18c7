package coop.sahkar.coordinator.gateway.admin;

import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.page.WorkerListing;
import org.jspecify.annotations.Nullable;

/**
 * Pagination parameters: {@code ?first=0&count=50&search=}.
 *
 * @param search a substring to filter by; empty for all entries
 */
record PageRequest(int first, int count, String search) {
    private static final int DEFAULT_COUNT = 50;

    /**
     * Parses the query parameters.
     *
     * @throws InvalidRequestException if they are invalid
     */
    static PageRequest parse(ServiceRequestContext context) {
        int first = parseNumber(context.queryParam("first"), 0);
        int count = parseNumber(context.queryParam("count"), DEFAULT_COUNT);
        if (first < 0 || count < 0 || count > WorkerListing.MAX_PAGE_SIZE) {
            throw new InvalidRequestException(
                    "count",
                    "'first' must be 0 or more, and 'count' from 0 to %d."
                            .formatted(WorkerListing.MAX_PAGE_SIZE));
        }
        String search = context.queryParam("search");
        return new PageRequest(first, count, search == null ? "" : search);
    }

    private static int parseNumber(@Nullable String text, int defaultValue) {
        if (text == null) {
            return defaultValue;
        }
        try {
            return Integer.parseInt(text);
        } catch (NumberFormatException _) {
            return -1;
        }
    }
}
