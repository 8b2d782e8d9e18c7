/** The command that installs a worker or a coordinator as a service. */
@NullMarked
package coop.sahkar.deploy.cli.service;

import org.jspecify.annotations.NullMarked;
