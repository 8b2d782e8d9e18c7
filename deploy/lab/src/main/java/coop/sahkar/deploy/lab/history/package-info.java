/**
 * Histories of client operations on replicated registers, and a linearizability checker for them.
 */
@NullMarked
package coop.sahkar.deploy.lab.history;

import org.jspecify.annotations.NullMarked;
