package coop.sahkar.governance.ledger;

/** The naming rules for ledger accounts. */
public final class AccountName {
    /**
     * The co-operative's own account. It pays for anonymous callers and receives the credits for
     * work that cannot be attributed to a worker.
     */
    public static final String COMMONS = "commons";

    /** Precedes the worker id in the account name of a worker without an owner. */
    public static final String WORKER_PREFIX = "worker/";

    public static final int MAX_CHARS = 128;

    private AccountName() {}

    public static boolean isValid(String name) {
        return name.matches("[A-Za-z0-9._:@/-]{1," + MAX_CHARS + "}");
    }

    /** Whether a worker may declare this owner; an empty string means no owner. */
    public static boolean isValidOwner(String owner) {
        return owner.isEmpty() || (isValid(owner) && owner.indexOf('/') < 0);
    }

    /** Whether this worker id gives a valid account name. */
    static boolean isValidWorkerId(String workerId) {
        return isValid(WORKER_PREFIX + workerId);
    }

    /** The account that receives a worker's credits. */
    public static String ofWorker(String workerId, String owner) {
        return owner.isEmpty() ? WORKER_PREFIX + workerId : owner;
    }
}
