package coop.sahkar.coordinator.gateway.image;

import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.proto.Limits;

/**
 * Selects the newest images of a chat that fit a request's limits. Images are numbered from 0, and
 * added from the newest to the oldest, so that the dropped ones need not be decoded.
 *
 * <p>Dropping one image per turn would change the prompt near its start, and miss the prefix cache
 * every time. So the window may start anywhere between the image from which the rest fits the
 * limits and the one from which it fits half of them, and it starts at the number with the most
 * trailing zero bits. Both bounds only advance as a chat grows, so the start never moves back, and
 * it stays for many turns. It depends on nothing but the chat, so all coordinators agree.
 */
final class ImageWindow {
    private final int count;
    private int fullStart;
    private int halfStart;
    private long pixels;
    private long bytes;

    ImageWindow(int count) {
        this.count = count;
        this.fullStart = count;
        this.halfStart = count;
    }

    /** Whether the next older image is worth decoding, given the pixels of its file. */
    boolean admits(int filePixels) {
        return fits(filePixels, 0, 1);
    }

    /** Adds the next older image; false if it does not fit, which completes the window. */
    boolean add(int filePixels, int wireBytes) {
        if (!fits(filePixels, wireBytes, 1)) {
            return false;
        }
        halfStart -= fits(filePixels, wireBytes, 2) ? 1 : 0;
        fullStart--;
        pixels += filePixels;
        bytes += wireBytes;
        return true;
    }

    private boolean fits(int morePixels, int moreBytes, int divisor) {
        return count - fullStart < Limits.MAX_IMAGES / divisor
                && pixels + morePixels <= GatewayLimits.MAX_REQUEST_PIXELS / divisor
                && bytes + moreBytes <= GatewayLimits.MAX_DECODED_IMAGE_BYTES / divisor;
    }

    /**
     * Returns the number of the oldest image that is kept.
     *
     * @param firstUnseen from this image on, and for the newest one, only the limits drop an image
     */
    int start(int firstUnseen) {
        int start = Math.max(fullStart, Math.min(halfStart, Math.min(firstUnseen, count - 1)));
        while (start > 0 && start - Integer.lowestOneBit(start) >= fullStart) {
            start -= Integer.lowestOneBit(start);
        }
        return start;
    }
}
