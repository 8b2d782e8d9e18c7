package coop.sahkar.coordinator.gateway;

import coop.sahkar.coordinator.usage.UsageEvent;
import coop.sahkar.coordinator.usage.UsageService;
import java.security.PublicKey;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.CopyOnWriteArrayList;
import org.jspecify.annotations.Nullable;

/** Keeps what it is told of, and knows the keys and weights it is given. */
final class CountingDesk implements UsageService {
    final List<UsageEvent> uses = new CopyOnWriteArrayList<>();
    final Map<String, PublicKey> keys = new ConcurrentHashMap<>();
    final Map<String, Integer> weights = new ConcurrentHashMap<>();

    @Override
    public void record(UsageEvent use) {
        uses.add(use);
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
    public @Nullable PublicKey ticketKey(String keyId) {
        return keys.get(keyId);
    }

    void reset() {
        uses.clear();
        keys.clear();
        weights.clear();
    }

    long answerTokens() {
        return uses.stream().mapToLong(UsageEvent::completionTokens).sum();
    }

    long promptTokens() {
        return uses.stream().mapToLong(UsageEvent::promptTokens).sum();
    }
}
