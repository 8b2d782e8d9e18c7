/** The files of a coordinator that commands read or create without running it. */
@NullMarked
package coop.sahkar.base.datafolder;

import org.jspecify.annotations.NullMarked;
