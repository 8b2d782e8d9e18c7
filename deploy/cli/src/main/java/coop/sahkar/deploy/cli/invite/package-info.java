/** The commands that create and accept invitation links. */
@NullMarked
package coop.sahkar.deploy.cli.invite;

import org.jspecify.annotations.NullMarked;
