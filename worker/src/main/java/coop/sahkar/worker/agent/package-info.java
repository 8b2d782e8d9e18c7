/**
 * The worker process: connects to the coordinators, reconciles their assignments with its hosted
 * shards, and wires together fetching, loading, the ring and the head.
 */
@NullMarked
package coop.sahkar.worker.agent;

import org.jspecify.annotations.NullMarked;
