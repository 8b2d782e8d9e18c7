/** The public record: an append-only log of the co-operative's decisions and postings. */
@NullMarked
package coop.sahkar.governance.record;

import org.jspecify.annotations.NullMarked;
