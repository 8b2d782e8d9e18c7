/**
 * The co-operative's double-entry ledger of contributed and used tokens, in integer micro-credits.
 * Pure values and functions; time is an argument.
 */
@NullMarked
package coop.sahkar.governance.ledger;

import org.jspecify.annotations.NullMarked;
