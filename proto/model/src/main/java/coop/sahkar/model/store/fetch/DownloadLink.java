package coop.sahkar.model.store.fetch;

import coop.sahkar.model.store.piece.Cancellation;
import coop.sahkar.model.store.piece.SourceException;
import java.io.IOException;
import java.net.URI;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.locks.Lock;
import java.util.concurrent.locks.ReentrantLock;

/**
 * The URL from which byte ranges of one file are fetched, shared by all threads that fetch it.
 *
 * <p>A hub redirects to a signed link that expires. If the redirected request had a {@code Range}
 * header, the link is valid for that range only. So an address that is known to redirect is
 * requested without {@code Range}, by one thread, and all threads use the resulting link until it
 * is refused. Until the first redirect the address is requested with {@code Range}, because a plain
 * web server would start to send the whole file.
 */
final class DownloadLink {
    private static final int CANCELLATION_POLL_MILLIS = 100;

    /** Sends a request without {@code Range} and discards the body. */
    @FunctionalInterface
    interface Resolver {
        /** Returns the redirect target; empty if the server serves the file itself. */
        Optional<URI> redirectOf(URI url) throws SourceException, IOException, InterruptedException;
    }

    private final URI file;
    private final Lock lock = new ReentrantLock();
    private URI url;

    /** Whether {@code url} is expected to redirect. */
    private boolean unresolved;

    DownloadLink(URI file) {
        this.file = file;
        this.url = file;
    }

    /** Returns the URL for the next range request, resolving it first if necessary. */
    URI get(Resolver resolver, Cancellation cancellation)
            throws SourceException, IOException, InterruptedException {
        acquire(cancellation);
        try {
            if (unresolved) {
                url = resolver.redirectOf(url).orElse(url);
                unresolved = false;
            }
            return url;
        } catch (SourceException e) {
            url = file;
            throw e;
        } finally {
            lock.unlock();
        }
    }

    /** Reports that a range request to {@code used} was redirected. */
    void onRedirected(URI used, Cancellation cancellation) throws InterruptedException {
        resolveAgain(used, used, cancellation);
    }

    /** Reports that the link {@code used} was refused. */
    void onRefused(URI used, Cancellation cancellation) throws InterruptedException {
        resolveAgain(used, file, cancellation);
    }

    /** Does nothing if another thread has already replaced the link. */
    private void resolveAgain(URI used, URI from, Cancellation cancellation)
            throws InterruptedException {
        acquire(cancellation);
        try {
            if (url.equals(used)) {
                url = from;
                unresolved = true;
            }
        } finally {
            lock.unlock();
        }
    }

    private void acquire(Cancellation cancellation) throws InterruptedException {
        while (!lock.tryLock(CANCELLATION_POLL_MILLIS, TimeUnit.MILLISECONDS)) {
            cancellation.throwIfCancelled();
        }
    }
}
