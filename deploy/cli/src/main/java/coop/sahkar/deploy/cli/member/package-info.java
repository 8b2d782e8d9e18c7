/** A member's signing key, ballots and devices on the command line. */
@NullMarked
package coop.sahkar.deploy.cli.member;

import org.jspecify.annotations.NullMarked;
