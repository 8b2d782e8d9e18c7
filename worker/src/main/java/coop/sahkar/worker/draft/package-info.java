/**
 * Speculative decoding: drafts tokens so that one round trip through a route can yield several.
 * Drafts come from prompt lookup and from a small draft model on the head's worker.
 */
@NullMarked
package coop.sahkar.worker.draft;

import org.jspecify.annotations.NullMarked;
