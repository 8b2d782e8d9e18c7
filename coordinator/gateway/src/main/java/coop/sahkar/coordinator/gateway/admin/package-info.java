/** HTTP routes for status, accounts, API keys, policy, votes and the ledger. */
@NullMarked
package coop.sahkar.coordinator.gateway.admin;

import org.jspecify.annotations.NullMarked;
