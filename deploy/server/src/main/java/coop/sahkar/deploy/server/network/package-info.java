/**
 * Emulates several hosts on one machine, with a network between them that supports fault injection.
 */
@NullMarked
package coop.sahkar.deploy.server.network;

import org.jspecify.annotations.NullMarked;
