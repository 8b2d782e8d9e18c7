package coop.sahkar.worker.headservice;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.RgbImage;
import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatImage;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.ImagePixels;
import coop.sahkar.worker.head.PromptImages;
import coop.sahkar.worker.prompt.MarkerEscaper;
import coop.sahkar.worker.prompt.RejectedRequestException;
import coop.sahkar.worker.stage.ImageEncoder;
import coop.sahkar.worker.stage.ImageSpan;
import coop.sahkar.worker.stage.ImageTile;
import coop.sahkar.worker.stage.StageException;
import coop.sahkar.worker.stage.Vocabulary;
import java.security.MessageDigest;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import java.util.UUID;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.IntStream;
import java.util.stream.Stream;

/**
 * Puts the images of one chat into its prompt. Each image is replaced by a marker that a client
 * cannot guess, the chat template is rendered, and the markers become the encoder's tokens and
 * image rows.
 */
final class ChatImages {
    private final Chat chat;
    private final String marker = "image" + UUID.randomUUID().toString().replace("-", "") + "n";
    private final List<ImagePixels> images = new ArrayList<>();

    /**
     * A prompt with images.
     *
     * @param placeholder the token in image rows
     * @param pixels the images by their digests
     */
    @SuppressWarnings("ArrayRecordComponent") // never compared
    record Tokenized(
            int[] tokens,
            List<PromptImages.Tile> tiles,
            int placeholder,
            Map<String, ImagePixels> pixels) {
        static Tokenized ofText(int[] tokens) {
            return new Tokenized(tokens, List.of(), 0, Map.of());
        }
    }

    ChatImages(Chat original) throws RejectedRequestException {
        Chat.Builder marked = original.toBuilder();
        for (int i = 0; i < original.getMessagesCount(); i++) {
            ChatMessage message = original.getMessages(i);
            if (message.getImagesCount() > 0) {
                marked.setMessages(i, message.toBuilder().clearImages().setContent(mark(message)));
            }
        }
        chat = marked.build();
    }

    private String mark(ChatMessage message) throws RejectedRequestException {
        if (!message.getRole().equals("user") && !message.getRole().equals("tool")) {
            throw rejected("Only user and tool messages may have images.");
        }
        ByteString content = message.getContentBytes();
        StringBuilder text = new StringBuilder();
        int from = 0;
        for (ChatImage image : message.getImagesList()) {
            int offset = image.getOffset();
            if (offset < from || offset > content.size()) {
                throw rejected("The offsets of a message's images must ascend within its content.");
            }
            if (!image.hasPixels()) {
                throw rejected(
                        "An image has no pixels; send it through a coordinator, which decodes it.");
            }
            if (images.size() == Limits.MAX_IMAGES) {
                throw rejected("A chat may have at most %d images.".formatted(Limits.MAX_IMAGES));
            }
            text.append(content.substring(from, offset).toStringUtf8())
                    .append(marker)
                    .append(images.size())
                    .append('x');
            images.add(image.getPixels());
            from = offset;
        }
        return text.append(content.substring(from).toStringUtf8()).toString();
    }

    /** The chat with markers in place of its images. */
    Chat chat() {
        return chat;
    }

    /** Replaces the markers in a rendered prompt for a reader. */
    String describe(String prompt) {
        return prompt.replaceAll(marker + "\\d+x", "<image>");
    }

    /**
     * Tokenizes the rendered chat.
     *
     * @param addSpecial whether to prepend BOS, if the model uses it
     */
    Tokenized tokenize(
            String prompt, boolean addSpecial, MarkerEscaper typed, HeadHost.HeadModel model)
            throws RejectedRequestException {
        if (images.isEmpty()) {
            return Tokenized.ofText(typed.tokenize(prompt, addSpecial));
        }
        ImageEncoder encoder =
                model.imageEncoder()
                        .orElseThrow(() ->
                                rejected(
                                        "The worker that holds the model's first layers cannot read images; send text only, or ask the pool's operator."));
        List<Integer> tokens = new ArrayList<>();
        List<PromptImages.Tile> tiles = new ArrayList<>();
        Map<String, ImagePixels> pixels = new HashMap<>();
        Map<List<Integer>, List<ImageEncoder.Part>> partsBySize = new HashMap<>();
        int placeholder = 0;
        int from = 0;
        for (Matcher found = Pattern.compile(marker + "(\\d+)x").matcher(prompt);
                found.find();
                from = found.end()) {
            IntStream.of(
                            typed.tokenize(
                                    prompt.substring(from, found.start()), addSpecial && from == 0))
                    .forEach(tokens::add);
            ImagePixels image = images.get(Integer.parseInt(found.group(1)));
            List<ImageEncoder.Part> parts = parts(image, encoder, partsBySize);
            placeholder = tiles.isEmpty() ? placeholder(parts, model.vocabulary()) : placeholder;
            String digest = digest(image);
            pixels.put(digest, image);
            append(parts, digest, placeholder, tokens, tiles);
        }
        if (tiles.isEmpty()) {
            throw rejected("The model's chat template leaves out the messages that have images.");
        }
        IntStream.of(typed.tokenize(prompt.substring(from), false)).forEach(tokens::add);
        if (tiles.getLast().span().end() == tokens.size()) {
            throw rejected("The prompt ends with an image; add text after it.");
        }
        return new Tokenized(
                tokens.stream().mapToInt(Integer::intValue).toArray(), tiles, placeholder, pixels);
    }

    private static void append(
            List<ImageEncoder.Part> parts,
            String digest,
            int placeholder,
            List<Integer> tokens,
            List<PromptImages.Tile> tiles)
            throws RejectedRequestException {
        int index = 0;
        for (ImageEncoder.Part part : parts) {
            switch (part) {
                case ImageEncoder.Text(List<Integer> text) -> tokens.addAll(text);
                case ImageEncoder.Rows(ImageTile tile) -> {
                    tiles.add(
                            new PromptImages.Tile(
                                    new ImageSpan(tokens.size(), tile), digest, index++));
                    tokens.addAll(Collections.nCopies(tile.rows(), placeholder));
                }
            }
        }
        if (tokens.size() > Limits.MAX_POSITIONS) {
            throw rejected("The prompt has more tokens than a session may hold.");
        }
    }

    /**
     * An agent's screenshots have one size, and the parts depend on nothing else. A request to
     * count tokens has no pixels.
     */
    private static List<ImageEncoder.Part> parts(
            ImagePixels image,
            ImageEncoder encoder,
            Map<List<Integer>, List<ImageEncoder.Part>> partsBySize)
            throws RejectedRequestException {
        List<Integer> size = List.of(image.getWidth(), image.getHeight());
        List<ImageEncoder.Part> parts = partsBySize.get(size);
        if (parts == null) {
            try {
                parts = encoder.tokenize(RgbImage.blank(image.getWidth(), image.getHeight()));
            } catch (StageException | IllegalArgumentException e) {
                throw rejected(
                        "The model cannot read an image of %d × %d pixels: %s"
                                .formatted(image.getWidth(), image.getHeight(), e.getMessage()));
            }
            partsBySize.put(size, parts);
        }
        return parts;
    }

    /**
     * Prefers a control token that the model never generates, because repetition penalties count
     * image rows.
     */
    private static int placeholder(List<ImageEncoder.Part> parts, Vocabulary vocabulary) {
        return parts.stream()
                .flatMap(part ->
                        part instanceof ImageEncoder.Text(List<Integer> tokens)
                                ? tokens.stream()
                                : Stream.empty())
                .filter(token ->
                        vocabulary.piece(token).length == 0 && !vocabulary.isEndOfGeneration(token))
                .findFirst()
                .orElse(0);
    }

    private static String digest(ImagePixels image) {
        MessageDigest sha256 = Sha256.newDigest();
        sha256.update(image.getData().asReadOnlyByteBuffer());
        return "%dx%d:%s"
                .formatted(
                        image.getWidth(),
                        image.getHeight(),
                        HexFormat.of().formatHex(sha256.digest()));
    }

    private static RejectedRequestException rejected(String message) {
        return new RejectedRequestException(Problem.inField("messages", message));
    }
}
