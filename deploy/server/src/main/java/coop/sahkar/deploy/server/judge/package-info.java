/**
 * Decides whether a completion that differs from its baseline is still correct. Batches of
 * different sizes round differently, so either token of a near tie may be chosen; a completion is
 * correct if the unsplit model could have chosen each of its tokens.
 */
@NullMarked
package coop.sahkar.deploy.server.judge;

import org.jspecify.annotations.NullMarked;
