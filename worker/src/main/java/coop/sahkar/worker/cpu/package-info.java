/** Shares the machine's cores with other workers and with its owner's programs. */
@NullMarked
package coop.sahkar.worker.cpu;

import org.jspecify.annotations.NullMarked;
