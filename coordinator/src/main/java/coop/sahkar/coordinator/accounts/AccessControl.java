package coop.sahkar.coordinator.accounts;

import coop.sahkar.coordinator.limits.AccountLimiter;
import coop.sahkar.coordinator.limits.UsageSnapshot;
import java.util.List;
import java.util.Optional;
import java.util.function.Supplier;

/**
 * Bundles a pool's authentication, rate limiting and account administration.
 *
 * @param authenticator identifies the caller of a request
 * @param allowances enforces the accounts' rate limits
 * @param accounts creates keys and changes the policy
 * @param usage the usage that the rate limits have counted; empty unless this coordinator is the
 *     leader
 */
public record AccessControl(
        ApiKeyAuthenticator authenticator,
        AccountLimiter allowances,
        AccountService accounts,
        Supplier<Optional<List<UsageSnapshot>>> usage) {}
