/** How commands find a pool, authenticate to it and diagnose failed connections. */
@NullMarked
package coop.sahkar.deploy.cli.connect;

import org.jspecify.annotations.NullMarked;
