package coop.sahkar.deploy.e2e;

import java.util.List;

/**
 * One compatibility check with an unmodified third-party client.
 *
 * @param client the client's name and version
 * @param endpoint the endpoint that it calls
 * @param features the parameters and features covered, as listed in the compatibility table
 */
record ClientCase(String client, String endpoint, List<String> features, Check check) {
    /** Throws if the check fails. */
    interface Check {
        void run() throws Exception;
    }

    String title() {
        return client + ": " + endpoint + " " + String.join(", ", features);
    }
}
