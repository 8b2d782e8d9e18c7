/** The commands that need the coordinator's libraries, which donors do not install. */
@NullMarked
package coop.sahkar.deploy.server;

import org.jspecify.annotations.NullMarked;
