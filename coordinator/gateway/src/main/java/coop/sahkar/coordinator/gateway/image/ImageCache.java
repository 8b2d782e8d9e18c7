package coop.sahkar.coordinator.gateway.image;

import com.google.common.hash.HashCode;
import com.google.common.hash.Hashing;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.core.FairCache;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.proto.time.Time;
import coop.sahkar.proto.v1.ChatImage;
import coop.sahkar.proto.v1.ImagePixels;
import java.util.concurrent.ScheduledExecutorService;
import org.jspecify.annotations.Nullable;

/** Recently decoded images, since an agent resends all its screenshots each turn. Thread-safe. */
final class ImageCache {
    /** Roughly what an entry takes besides its pixels. */
    private static final int ENTRY_BYTES = 512;

    /** Includes the caller, so that response times do not reveal what others have sent. */
    record Key(String account, String owner, HashCode digest, boolean lowDetail, int maxBytes) {
        static Key of(Caller caller, ChatImage image, int maxBytes) {
            return new Key(
                    caller.account(),
                    caller.cacheOwner(),
                    Hashing.sha256().hashBytes(image.getFile().asReadOnlyByteBuffer()),
                    image.getLowDetail(),
                    maxBytes);
        }
    }

    private final FairCache<Key, ImagePixels> entries;
    private final ScheduledExecutorService timer;

    ImageCache(Time time, ScheduledExecutorService timer) {
        this.timer = timer;
        entries =
                new FairCache<>(
                        GatewayLimits.MAX_IMAGE_CACHE_BYTES,
                        GatewayLimits.IMAGE_CACHE_TTL_MILLIS,
                        time);
    }

    /** An image that is found stays for another lifetime. */
    @Nullable ImagePixels find(Key key) {
        ImagePixels pixels = entries.find(key);
        if (pixels != null) {
            put(key, pixels);
        }
        return pixels;
    }

    void put(Key key, ImagePixels pixels) {
        entries.put(key.account(), key, pixels, ENTRY_BYTES + pixels.getData().size());
        entries.evictOnTime(timer);
    }
}
