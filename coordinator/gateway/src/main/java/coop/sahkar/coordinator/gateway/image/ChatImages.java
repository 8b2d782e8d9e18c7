package coop.sahkar.coordinator.gateway.image;

import com.google.common.util.concurrent.Striped;
import com.google.protobuf.ByteString;
import com.linecorp.armeria.server.ServiceRequestContext;
import coop.sahkar.coordinator.accounts.Caller;
import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.InvalidRequestException;
import coop.sahkar.coordinator.gateway.core.MessageContent;
import coop.sahkar.coordinator.gateway.core.Problems;
import coop.sahkar.coordinator.gateway.core.Shares;
import coop.sahkar.coordinator.gateway.generation.GenerationRunner;
import coop.sahkar.coordinator.gateway.http.Callers;
import coop.sahkar.coordinator.gateway.http.RequestMemory;
import coop.sahkar.proto.Limits;
import coop.sahkar.proto.Problem;
import coop.sahkar.proto.v1.Chat;
import coop.sahkar.proto.v1.ChatImage;
import coop.sahkar.proto.v1.ChatMessage;
import coop.sahkar.proto.v1.ImagePixels;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.Executor;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.ThreadPoolExecutor;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicInteger;
import java.util.concurrent.locks.Lock;
import java.util.stream.Collectors;
import org.jspecify.annotations.Nullable;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Replaces the image files of a chat with pixels, for every API. Thread-safe.
 *
 * <p>Each request waits on a virtual thread. It passes its images, newest first, one by one to the
 * single decoder thread, which leaves the other processors to Raft and the streams. An account's
 * requests take turns, so accounts share the decoder equally.
 *
 * <p>HTTP clients resend refused messages, and cannot correct what a tool returned. So over HTTP,
 * only an image in the user's latest turn is refused; any other that cannot be read becomes a
 * placeholder, and those before the {@link ImageWindow} become notes.
 */
public final class ChatImages {
    private static final Logger LOG = LoggerFactory.getLogger(ChatImages.class);
    private static final int ACCOUNT_LOCKS = 256;

    /** The largest raster per pixel, or a WebP raster and its alpha plane. */
    private static final int WORKING_BYTES_PER_PIXEL = 8;

    /** The scaled image, its rotated copy and its compression. */
    private static final int WORKING_BYTES = 12 * Limits.MAX_DECODED_IMAGE_PIXELS;

    private final GenerationRunner runner;
    private final ImageCache cache;
    private final Shares pending = new Shares(GatewayLimits.MAX_DECODING_REQUESTS);
    private final Striped<Lock> accountLocks = Striped.lock(ACCOUNT_LOCKS);
    private final Executor decoder =
            new ThreadPoolExecutor(
                    0,
                    1,
                    1,
                    TimeUnit.MINUTES,
                    new LinkedBlockingQueue<>(GatewayLimits.MAX_DECODING_REQUESTS),
                    Thread.ofPlatform().name("image-decoder").daemon().factory());

    public ChatImages(GenerationRunner runner) {
        this.runner = runner;
        this.cache = new ImageCache(runner.time(), runner.timer());
    }

    /** Returns the number of images in a chat. */
    public static int count(Chat chat) {
        return chat.getMessagesList().stream().mapToInt(ChatMessage::getImagesCount).sum();
    }

    /** False if the model is known and reads only text. */
    public boolean areReadBy(String model) {
        return runner.models().resolveId(model).map(runner.pool()::readsImages).orElse(true);
    }

    /**
     * Decodes the images of an HTTP request; fails with an {@link InvalidRequestException}.
     *
     * @param field the request's field that errors name
     */
    public CompletableFuture<Chat> decode(
            ServiceRequestContext context, String model, Chat chat, String field) {
        return start(new Decoding(context, model, chat, field, latestTurn(chat)));
    }

    /** Like {@link #decode}, but without placeholders, which gRPC has no way to report. */
    public CompletableFuture<Chat> decodeAll(
            ServiceRequestContext context, String model, Chat chat) {
        return start(new Decoding(context, model, chat, "messages", 0));
    }

    /**
     * Returns the index of the user message that the response is for, or the number of messages if
     * there is none. Agents put a tool's images into a user message after its result.
     */
    private static int latestTurn(Chat chat) {
        List<String> roles = chat.getMessagesList().stream().map(ChatMessage::getRole).toList();
        int index = roles.size() - 1;
        if (index >= 0 && roles.get(index).equals("assistant")) {
            index--;
        }
        while (index >= 0 && roles.get(index).equals("system")) {
            index--;
        }
        boolean fromUser =
                index >= 0
                        && roles.get(index).equals("user")
                        && (index == 0 || !roles.get(index - 1).equals("tool"));
        return fromUser ? index : roles.size();
    }

    private CompletableFuture<Chat> start(Decoding decoding) {
        if (count(decoding.chat) == 0) {
            return CompletableFuture.completedFuture(decoding.chat);
        }
        return CompletableFuture.supplyAsync(decoding::run, Thread::startVirtualThread);
    }

    /** An image's place in its chat, and its number for messages, which starts at 1. */
    private record Slot(int message, int number, ChatImage image) {}

    /** The work for one request. */
    private final class Decoding {
        private final ServiceRequestContext context;
        private final String model;
        private final Chat chat;
        private final String field;
        private final int firstStrictMessage;
        private final Map<Integer, ImagePixels> decoded = new HashMap<>();
        private int dropped;

        Decoding(
                ServiceRequestContext context,
                String model,
                Chat chat,
                String field,
                int firstStrictMessage) {
            this.context = context;
            this.model = model;
            this.chat = chat;
            this.field = field;
            this.firstStrictMessage = firstStrictMessage;
        }

        Chat run() {
            List<Slot> slots = slots();
            if (!areReadBy(model)) {
                if (slots.getLast().message() >= firstStrictMessage) {
                    throw refusal(
                            "%s does not read images; leave them out, or choose a model that does."
                                    .formatted(model.replaceFirst("@.*", "")));
                }
                return result();
            }
            Shares.Lease place =
                    pending.tryAcquire(Callers.of(context))
                            .orElseThrow(() ->
                                    new InvalidRequestException(Problems.tooManyLargeRequests()));
            Lock turn = accountLocks.get(Callers.of(context).account());
            turn.lock();
            try {
                decodeAll(slots);
                return result();
            } catch (LinkageError missing) {
                LOG.error("cannot load Java's image decoders", missing);
                throw refusal(
                        "This coordinator cannot decode images; its operator must run it on a Java runtime with the module java.desktop.");
            } finally {
                turn.unlock();
                place.close();
            }
        }

        /** Lists the images, and checks what only a gRPC caller can get wrong. */
        private List<Slot> slots() {
            List<Slot> slots = new ArrayList<>();
            for (int i = 0; i < chat.getMessagesCount(); i++) {
                ChatMessage message = chat.getMessages(i);
                ByteString text = message.getContentBytes();
                int previous = 0;
                for (ChatImage image : message.getImagesList()) {
                    int offset = image.getOffset();
                    if (!image.hasFile() || !MessageContent.allowsImages(message.getRole())) {
                        throw refusal("An image must be a file in a user or tool message.");
                    }
                    if (offset < previous
                            || offset > text.size()
                            || !text.substring(previous, offset).isValidUtf8()) {
                        throw refusal(
                                "The offsets of images must ascend, and lie between characters of the content.");
                    }
                    previous = offset;
                    slots.add(new Slot(i, slots.size() + 1, image));
                }
            }
            return slots;
        }

        private void decodeAll(List<Slot> slots) {
            List<Slot> strict = slots.subList(countBefore(slots, firstStrictMessage), slots.size());
            checkLimits(strict);
            Map<Integer, Long> imagesByTurn =
                    slots.stream()
                            .collect(Collectors.groupingBy(this::turn, Collectors.counting()));
            ImageWindow window = new ImageWindow(slots.size());
            for (Slot slot : slots.reversed()) {
                if (context.log().isComplete()) {
                    throw refusal("The client has disconnected.");
                }
                int pixels = countPixels(slot);
                if (!window.admits(pixels)) {
                    break;
                }
                // The images of one turn share the limit, so that they are never too large.
                long sharing =
                        Math.min(Limits.MAX_IMAGES, imagesByTurn.getOrDefault(turn(slot), 1L));
                int maxBytes = (int) (GatewayLimits.MAX_DECODED_IMAGE_BYTES / sharing);
                ImagePixels image = pixels == 0 ? null : findOrDecode(slot, pixels, maxBytes);
                if (!window.add(pixels, image == null ? 0 : image.getSerializedSize())) {
                    break;
                }
                if (image != null) {
                    RequestMemory.of(context).reserve(image.getSerializedSize());
                    decoded.put(slot.number(), image);
                }
            }
            dropped =
                    window.start(
                            countBefore(slots, Math.min(firstStrictMessage, afterLastReply())));
        }

        /** Each message is a turn, except that all which may be refused are one. */
        private int turn(Slot slot) {
            return Math.min(slot.message(), firstStrictMessage);
        }

        /** Returns the index of the first message that the model has not responded to. */
        private int afterLastReply() {
            return chat.getMessagesList().stream()
                            .map(ChatMessage::getRole)
                            .toList()
                            .lastIndexOf("assistant")
                    + 1;
        }

        private static int countBefore(List<Slot> slots, int message) {
            return (int) slots.stream().filter(slot -> slot.message() < message).count();
        }

        /** Checks the headers of the images that must all be kept. */
        private void checkLimits(List<Slot> strict) {
            if (strict.size() > Limits.MAX_IMAGES) {
                throw refusal(
                        "The request has %d images; send at most %d."
                                .formatted(strict.size(), Limits.MAX_IMAGES));
            }
            long total = strict.stream().mapToLong(this::countPixels).sum();
            if (total > GatewayLimits.MAX_REQUEST_PIXELS) {
                throw refusal(
                        "The images have %d megapixels in total, but at most %d are allowed; scale them down."
                                .formatted(
                                        total / 1_000_000,
                                        GatewayLimits.MAX_REQUEST_PIXELS / 1_000_000));
            }
        }

        /** Returns 0 for an image that becomes a placeholder. */
        private int countPixels(Slot slot) {
            try {
                return ImageDecoder.countPixels(slot.image().getFile());
            } catch (UnreadableImageException unreadable) {
                refuseIfStrict(slot, unreadable);
                return 0;
            }
        }

        private @Nullable ImagePixels findOrDecode(Slot slot, int pixels, int maxBytes) {
            Caller caller = Callers.of(context);
            ImageCache.Key key = ImageCache.Key.of(caller, slot.image(), maxBytes);
            ImagePixels cached = caller.cache().enabled() ? cache.find(key) : null;
            if (cached != null) {
                return cached;
            }
            long workingBytes = WORKING_BYTES + (long) WORKING_BYTES_PER_PIXEL * pixels;
            return CompletableFuture.supplyAsync(
                            () ->
                                    RequestMemory.of(context)
                                            .withWorkingMemory(
                                                    workingBytes, () -> decode(slot, key)),
                            decoder)
                    .join()
                    .orElse(null);
        }

        private Optional<ImagePixels> decode(Slot slot, ImageCache.Key key) {
            try {
                ImagePixels pixels =
                        ImageDecoder.decode(
                                slot.image().getFile(), key.lowDetail(), key.maxBytes());
                if (Callers.of(context).cache().enabled()) {
                    cache.put(key, pixels);
                }
                return Optional.of(pixels);
            } catch (UnreadableImageException unreadable) {
                refuseIfStrict(slot, unreadable);
                return Optional.empty();
            }
        }

        private void refuseIfStrict(Slot slot, UnreadableImageException unreadable) {
            if (slot.message() >= firstStrictMessage) {
                throw refusal("Image %d %s".formatted(slot.number(), unreadable.getMessage()));
            }
        }

        private InvalidRequestException refusal(String message) {
            return new InvalidRequestException(Problem.inField(field, message));
        }

        /** Returns the chat with pixels, a placeholder or a note for each file. */
        private Chat result() {
            Chat.Builder result = chat.toBuilder();
            AtomicInteger number = new AtomicInteger();
            for (ChatMessage.Builder message : result.getMessagesBuilderList()) {
                MessageContent.map(
                        message,
                        text -> text,
                        (content, image) -> {
                            ImagePixels pixels = decoded.get(number.incrementAndGet());
                            if (number.get() <= dropped) {
                                content.add(MessageContent.DROPPED_IMAGE);
                            } else if (pixels == null) {
                                content.add(MessageContent.PLACEHOLDER);
                            } else {
                                content.add(image.toBuilder().setPixels(pixels).build());
                            }
                        });
            }
            return result.build();
        }
    }
}
