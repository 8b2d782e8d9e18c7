package coop.sahkar.client.pool;

import com.google.protobuf.ByteString;
import coop.sahkar.client.InferenceException;
import coop.sahkar.client.provider.Failure;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatImage;
import java.util.Base64;

/** Images in requests to a pool. Where the pool cannot take them, another provider may. */
final class PoolImages {
    private static final String BASE64_MARKER = ";base64,";

    private static final int MAX_CHAT_BYTES = 31 * 1024 * 1024;

    private PoolImages() {}

    /**
     * Converts a data URL to an image that stands before its message's text.
     *
     * @throws InferenceException for any other URL
     */
    static ChatImage fromUrl(String url) {
        int marker = url.startsWith("data:") ? url.indexOf(BASE64_MARKER) : -1;
        if (marker < 0) {
            throw InferenceException.of(
                    refusal(
                            "A pool does not fetch images; send a data URL, which Images.dataUrl creates."));
        }
        try {
            byte[] file =
                    Base64.getMimeDecoder().decode(url.substring(marker + BASE64_MARKER.length()));
            return ChatImage.newBuilder().setFile(ByteString.copyFrom(file)).build();
        } catch (IllegalArgumentException e) {
            throw InferenceException.of(refusal("An image's data URL is not valid base64."));
        }
    }

    /** Refuses a chat that a coordinator would cut off with a status that invites a retry. */
    static Chat checkSize(Chat chat) {
        if (chat.getSerializedSize() > MAX_CHAT_BYTES) {
            throw InferenceException.of(
                    refusal(
                            "A chat may have %s MiB; send fewer or smaller images."
                                    .formatted(MAX_CHAT_BYTES >> 20)));
        }
        return chat;
    }

    static Failure refusal(String message) {
        return PoolMessages.failure(Problem.inField("messages", message)).ownLimit();
    }
}
