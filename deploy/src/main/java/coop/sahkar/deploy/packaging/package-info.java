/** Build-time processing of the distribution's files. */
@NullMarked
package coop.sahkar.deploy.packaging;

import org.jspecify.annotations.NullMarked;
