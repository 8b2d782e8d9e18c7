package coop.sahkar.coordinator.gateway.image;

import com.google.common.base.Ticker;
import com.google.common.cache.Cache;
import com.google.common.cache.CacheBuilder;
import com.google.common.hash.HashCode;
import com.google.common.hash.Hashing;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.ChatImage;
import coop.sahkar.proto.v1.ImagePixels;
import java.time.Duration;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import org.jspecify.annotations.Nullable;

/** Recently decoded images, since an agent resends all its screenshots each turn. Thread-safe. */
final class ImageCache {
    /** Roughly what an entry takes besides its pixels. */
    private static final int ENTRY_BYTES = 512;

    /** Includes the account, so that response times do not reveal what others have sent. */
    record Key(String account, HashCode digest, boolean lowDetail, int maxBytes) {
        static Key of(String account, ChatImage image, int maxBytes) {
            return new Key(
                    account,
                    Hashing.sha256().hashBytes(image.getFile().asReadOnlyByteBuffer()),
                    image.getLowDetail(),
                    maxBytes);
        }
    }

    private final Cache<Key, ImagePixels> entries;
    private final ScheduledExecutorService timer;
    private final AtomicBoolean cleanUpScheduled = new AtomicBoolean();

    ImageCache(Time time, ScheduledExecutorService timer) {
        this.timer = timer;
        entries =
                CacheBuilder.newBuilder()
                        .concurrencyLevel(1)
                        .maximumWeight(GatewayLimits.MAX_IMAGE_CACHE_BYTES)
                        .weigher((Key _, ImagePixels pixels) ->
                                ENTRY_BYTES + pixels.getData().size())
                        .expireAfterAccess(Duration.ofMillis(GatewayLimits.IMAGE_CACHE_TTL_MILLIS))
                        .ticker(
                                new Ticker() {
                                    @Override
                                    public long read() {
                                        return time.nanoTime();
                                    }
                                })
                        .build();
    }

    /** An idle cache would keep expired entries. An empty one needs no timer. */
    private void scheduleCleanUp() {
        if (entries.size() > 0 && cleanUpScheduled.compareAndSet(false, true)) {
            var _ =
                    timer.schedule(
                            this::cleanUp,
                            GatewayLimits.IMAGE_CACHE_TTL_MILLIS,
                            TimeUnit.MILLISECONDS);
        }
    }

    private void cleanUp() {
        entries.cleanUp();
        cleanUpScheduled.set(false);
        scheduleCleanUp();
    }

    @Nullable ImagePixels find(Key key) {
        return entries.getIfPresent(key);
    }

    void put(Key key, ImagePixels pixels) {
        entries.put(key, pixels);
        scheduleCleanUp();
    }
}
