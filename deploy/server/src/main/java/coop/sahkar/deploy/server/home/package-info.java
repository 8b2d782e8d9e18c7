/** {@code sahkar home}: an encrypted pool on a home PC, whose nodes run as child processes. */
@NullMarked
package coop.sahkar.deploy.server.home;

import org.jspecify.annotations.NullMarked;
