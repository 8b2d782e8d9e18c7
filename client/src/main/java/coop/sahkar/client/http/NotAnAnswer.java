package coop.sahkar.client.http;

/**
 * Thrown when a provider's response is malformed. The message is a predicate to follow the
 * provider's name, such as "sent invalid JSON".
 */
final class NotAnAnswer extends Exception {
    private static final long serialVersionUID = 1;

    NotAnAnswer(String message) {
        super(message);
    }
}
