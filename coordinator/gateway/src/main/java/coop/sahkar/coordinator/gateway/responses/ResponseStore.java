package coop.sahkar.coordinator.gateway.responses;

import coop.sahkar.coordinator.gateway.core.GatewayLimits;
import coop.sahkar.coordinator.gateway.core.Json;
import coop.sahkar.coordinator.gateway.core.MessageContent;
import coop.sahkar.proto.Sha256;
import coop.sahkar.proto.v1.ChatImage;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashMap;
import java.util.HexFormat;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.function.ToLongFunction;
import org.jspecify.annotations.Nullable;
import tools.jackson.databind.JsonNode;
import tools.jackson.databind.node.ArrayNode;
import tools.jackson.databind.node.ObjectNode;

/**
 * Stores {@code /v1/responses} responses in memory for {@link
 * GatewayLimits#STORED_RESPONSE_TTL_MILLIS}, so that callers can continue from them. When it is
 * full, the account that holds most loses its oldest. If an entry is lost, the caller must resend
 * the conversation.
 *
 * <p>Each turn of an agent repeats the turns before it, so an account's equal messages are stored
 * once. Thread-safe.
 */
public final class ResponseStore {
    /**
     * One stored response.
     *
     * @param account its owner; other accounts cannot find it
     * @param messages the conversation, including this response; must not be modified
     * @param response the response as it was sent; must not be modified
     * @param servedBy the {@code served_by} list of its request
     */
    public record StoredResponse(
            String account, ArrayNode messages, ObjectNode response, List<String> servedBy) {}

    /** The heap that an entry needs to refer to one shared message. */
    private static final int REFERENCE_BYTES = 16;

    /** An entry; {@code bytes} excludes its shared messages. */
    private record Entry(
            StoredResponse stored,
            List<SharedMessage> shared,
            int bytes,
            long imageBytes,
            long expiresAtMillis) {

        /** Its own bytes, and its part of those that it shares. */
        long shareOfBytes() {
            return bytes + shared.stream().mapToLong(one -> one.bytes / one.references).sum();
        }
    }

    private static final class SharedMessage {
        final String key;
        final JsonNode message;
        final int bytes;
        int references;

        SharedMessage(String key, JsonNode message, int bytes) {
            this.key = key;
            this.message = message;
            this.bytes = bytes;
        }
    }

    private final Map<String, Entry> entries = new LinkedHashMap<>();
    private final Map<String, SharedMessage> sharedMessages = new HashMap<>();
    private long bytes;
    private long imageBytes;

    /** Stores a response; returns false if it is too large. */
    public synchronized boolean put(String id, StoredResponse whole, long nowMillis) {
        evictExpired(nowMillis);
        StoredResponse stored = withNewestImages(whole);
        if (sizeBytes(stored) > GatewayLimits.MAX_STORED_RESPONSE_BYTES) {
            return false;
        }
        long images = imageBytes(stored.messages());
        Entry entry = toEntry(stored, images, nowMillis + GatewayLimits.STORED_RESPONSE_TTL_MILLIS);
        entries.put(id, entry);
        bytes += entry.bytes();
        imageBytes += images;
        while (imageBytes > GatewayLimits.MAX_STORED_IMAGE_BYTES) {
            evictFromLargestAccount(Entry::imageBytes);
        }
        while (bytes > GatewayLimits.MAX_RESPONSE_STORE_BYTES) {
            evictFromLargestAccount(Entry::shareOfBytes);
        }
        while (entries.size() > GatewayLimits.MAX_STORED_RESPONSES) {
            evictFromLargestAccount(_ -> 1);
        }
        return true;
    }

    /**
     * Frees half of the limit at once, because each change of old messages misses the prefix cache.
     */
    private static StoredResponse withNewestImages(StoredResponse stored) {
        long images = imageBytes(stored.messages());
        if (images <= GatewayLimits.MAX_STORED_IMAGE_BYTES) {
            return stored;
        }
        ArrayNode messages =
                replaceImages(
                        stored.messages(),
                        images - GatewayLimits.MAX_STORED_IMAGE_BYTES / 2,
                        MessageContent.DROPPED_IMAGE);
        return new StoredResponse(stored.account(), messages, stored.response(), stored.servedBy());
    }

    /** Replaces each message without images by its shared copy. */
    private Entry toEntry(StoredResponse stored, long images, long expiresAtMillis) {
        ArrayNode messages = Json.array();
        List<SharedMessage> shared = new ArrayList<>();
        int ownBytes = Json.bytes(stored.response()).length;
        for (JsonNode message : stored.messages()) {
            if (imageBytes(List.of(message)) > 0) {
                messages.add(message);
                ownBytes += Json.bytes(withoutImages(List.of(message))).length;
            } else {
                shared.add(share(stored.account(), message));
                messages.add(shared.getLast().message);
                ownBytes += REFERENCE_BYTES;
            }
        }
        return new Entry(
                new StoredResponse(
                        stored.account(), messages, stored.response(), stored.servedBy()),
                shared,
                ownBytes,
                images,
                expiresAtMillis);
    }

    private SharedMessage share(String account, JsonNode message) {
        byte[] json = Json.bytes(message);
        String digest = HexFormat.of().formatHex(Sha256.newDigest().digest(json));
        SharedMessage shared =
                sharedMessages.computeIfAbsent(
                        digest + account,
                        key -> new SharedMessage(key, message, json.length + key.length()));
        if (shared.references++ == 0) {
            bytes += shared.bytes;
        }
        return shared;
    }

    /** Drops the oldest messages, system messages aside, until the response can be stored. */
    static StoredResponse truncated(StoredResponse stored) {
        int excess = sizeBytes(stored) - GatewayLimits.MAX_STORED_RESPONSE_BYTES;
        ArrayNode messages = Json.array();
        for (JsonNode message : stored.messages()) {
            if (excess > 0 && !message.path("role").asString("").equals("system")) {
                excess -= Json.bytes(withoutImages(List.of(message)).get(0)).length;
            } else {
                messages.add(message);
            }
        }
        return new StoredResponse(stored.account(), messages, stored.response(), stored.servedBy());
    }

    /** Returns the response if the account owns it; otherwise null. */
    public synchronized @Nullable StoredResponse find(String id, String account, long nowMillis) {
        evictExpired(nowMillis);
        Entry entry = entries.get(id);
        return entry == null || !entry.stored().account().equals(account) ? null : entry.stored();
    }

    /** Deletes an account's response; returns true if it existed. */
    synchronized boolean remove(String id, String account, long nowMillis) {
        boolean found = find(id, account, nowMillis) != null;
        if (found) {
            evict(id);
        }
        return found;
    }

    /** Evicts the oldest entry of some size, of the account whose entries are largest in total. */
    private void evictFromLargestAccount(ToLongFunction<Entry> size) {
        Map<String, Long> totals = new HashMap<>();
        Map<String, String> oldest = new HashMap<>();
        entries.forEach((id, entry) -> {
            long own = size.applyAsLong(entry);
            if (own > 0) {
                totals.merge(entry.stored().account(), own, Long::sum);
                oldest.putIfAbsent(entry.stored().account(), id);
            }
        });
        evict(
                Objects.requireNonNull(
                        oldest.get(
                                Collections.max(totals.entrySet(), Map.Entry.comparingByValue())
                                        .getKey())));
    }

    private void evict(String id) {
        Entry entry = Objects.requireNonNull(entries.remove(id));
        bytes -= entry.bytes();
        imageBytes -= entry.imageBytes();
        for (SharedMessage shared : entry.shared()) {
            if (--shared.references == 0) {
                sharedMessages.remove(shared.key);
                bytes -= shared.bytes;
            }
        }
    }

    /** Entries are oldest first. */
    private void evictExpired(long nowMillis) {
        while (!entries.isEmpty()) {
            Map.Entry<String, Entry> oldest = entries.entrySet().iterator().next();
            if (nowMillis - oldest.getValue().expiresAtMillis() < 0) {
                return;
            }
            evict(oldest.getKey());
        }
    }

    /** Returns a copy of the messages with a placeholder for each image. */
    static ArrayNode withoutImages(Iterable<JsonNode> messages) {
        return replaceImages(messages, Long.MAX_VALUE, MessageContent.PLACEHOLDER);
    }

    /** Returns a copy in which a text replaces the oldest images, until enough bytes are freed. */
    private static ArrayNode replaceImages(Iterable<JsonNode> messages, long bytes, String text) {
        ArrayNode copies = Json.array();
        long freed = 0;
        for (JsonNode message : messages) {
            JsonNode copy = message.deepCopy();
            if (copy.get("content") instanceof ArrayNode parts) {
                for (int i = 0; i < parts.size(); i++) {
                    ChatImage image = MessageContent.image(parts.get(i));
                    if (image != null && freed < bytes) {
                        freed += image.getFile().size();
                        parts.set(i, Json.object().put("type", "text").put("text", text));
                    }
                }
            }
            copies.add(copy);
        }
        return copies;
    }

    private static long imageBytes(Iterable<JsonNode> messages) {
        long total = 0;
        for (JsonNode message : messages) {
            for (JsonNode part : message.path("content")) {
                ChatImage image = MessageContent.image(part);
                total += image == null ? 0 : image.getFile().size();
            }
        }
        return total;
    }

    private static int sizeBytes(StoredResponse stored) {
        return Json.bytes(withoutImages(stored.messages())).length
                + Json.bytes(stored.response()).length;
    }
}
