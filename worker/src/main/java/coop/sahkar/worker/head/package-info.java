/**
 * The head of a route: drives a session through the ring, token by token, and turns committed
 * tokens into text.
 */
@NullMarked
package coop.sahkar.worker.head;

import org.jspecify.annotations.NullMarked;
