/**
 * A complete pool on one machine: the coordinator in this process, the workers as child processes.
 */
@NullMarked
package coop.sahkar.deploy.server.demo;

import org.jspecify.annotations.NullMarked;
