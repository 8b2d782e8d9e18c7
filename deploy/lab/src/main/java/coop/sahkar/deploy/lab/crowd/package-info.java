/** The benchmark that drives real coordinators with imitated donors and callers. */
@NullMarked
package coop.sahkar.deploy.lab.crowd;

import org.jspecify.annotations.NullMarked;
