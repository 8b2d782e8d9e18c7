/** {@code sahkar batch}: runs a file of requests, and resumes where it stopped. */
@NullMarked
package coop.sahkar.deploy.cli.batch;

import org.jspecify.annotations.NullMarked;
