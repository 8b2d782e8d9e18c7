package coop.sahkar.coordinator.gateway;

import coop.sahkar.coordinator.usage.UsageEvent;
import coop.sahkar.coordinator.usage.UsageService;
import java.security.PublicKey;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import org.jspecify.annotations.Nullable;

/**
 * A fake that records usage events and returns the ticket keys and scheduling weights set by the
 * test.
 */
final class RecordingUsageService implements UsageService {
    final List<UsageEvent> events = new CopyOnWriteArrayList<>();
    final Map<String, PublicKey> keys = new ConcurrentHashMap<>();
    final Map<String, Integer> weights = new ConcurrentHashMap<>();
    volatile int cachedPromptPercent = 100;

    @Override
    public void record(UsageEvent event) {
        events.add(event);
    }

    @Override
    public String payer(String account) {
        return "payer-of-" + account;
    }

    @Override
    public int schedulingWeight(String account) {
        return weights.getOrDefault(account, 1);
    }

    @Override
    public int cachedPromptPercent() {
        return cachedPromptPercent;
    }

    @Override
    public @Nullable PublicKey ticketKey(String keyId) {
        return keys.get(keyId);
    }

    void reset() {
        events.clear();
        keys.clear();
        weights.clear();
        cachedPromptPercent = 100;
    }

    long completionTokens() {
        return events.stream().mapToLong(UsageEvent::completionTokens).sum();
    }

    long promptTokens() {
        return events.stream().mapToLong(UsageEvent::promptTokens).sum();
    }
}
