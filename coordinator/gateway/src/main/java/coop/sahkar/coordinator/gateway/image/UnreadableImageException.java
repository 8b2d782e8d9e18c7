package coop.sahkar.coordinator.gateway.image;

/** A file cannot be decoded. The message completes a sentence that begins with "The image". */
final class UnreadableImageException extends Exception {
    UnreadableImageException(String message) {
        super(message, null, false, false);
    }

    static UnreadableImageException damaged() {
        return new UnreadableImageException(
                "is damaged or incomplete; save it again as PNG or JPEG.");
    }
}
