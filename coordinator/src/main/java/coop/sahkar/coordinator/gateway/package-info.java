/**
 * The pool's API server: the OpenAI-compatible HTTP API and the gRPC services on one port. Both run
 * generations through one mechanism that selects a route, drives the head, and resumes on another
 * route when a worker is lost.
 */
@NullMarked
package coop.sahkar.coordinator.gateway;

import org.jspecify.annotations.NullMarked;
