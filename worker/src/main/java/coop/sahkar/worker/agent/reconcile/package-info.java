/** Decides which shards to fetch, load and drop so that the worker matches its assignment. */
@NullMarked
package coop.sahkar.worker.agent.reconcile;

import org.jspecify.annotations.NullMarked;
