/** Clients for the HTTP APIs of the inference engines that donors already run. */
@NullMarked
package coop.sahkar.worker.external.api;

import org.jspecify.annotations.NullMarked;
