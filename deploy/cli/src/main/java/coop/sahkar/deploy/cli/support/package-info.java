/** Settings, converters, logging and error reporting that all commands share. */
@NullMarked
package coop.sahkar.deploy.cli.support;

import org.jspecify.annotations.NullMarked;
