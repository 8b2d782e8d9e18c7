/**
 * Member voting on the pool's policy: proposals, votes and results. Pure values and functions; time
 * is an argument.
 */
@NullMarked
package coop.sahkar.governance.vote;

import org.jspecify.annotations.NullMarked;
