/** Commands that publish, list and withdraw models. */
@NullMarked
package coop.sahkar.deploy.cli.model;

import org.jspecify.annotations.NullMarked;
