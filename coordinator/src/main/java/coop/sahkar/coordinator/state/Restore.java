package coop.sahkar.coordinator.state;

/**
 * A restore from a backup, which lost every change between the two times.
 *
 * @param backupAtMillis when the backup was made; 0 if that is unknown
 * @param estimated whether the backup has no timestamp, so that {@code backupAtMillis} is the time
 *     of its last record entry
 * @param restoredAtMillis when it was restored; 0 for {@link #NONE}
 */
public record Restore(long backupAtMillis, boolean estimated, long restoredAtMillis) {
    /** The value for a pool that was never restored. */
    public static final Restore NONE = new Restore(0, false, 0);
}
