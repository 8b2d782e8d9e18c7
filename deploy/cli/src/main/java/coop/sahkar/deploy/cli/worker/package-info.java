/** Commands that run and drain a worker. */
@NullMarked
package coop.sahkar.deploy.cli.worker;

import org.jspecify.annotations.NullMarked;
