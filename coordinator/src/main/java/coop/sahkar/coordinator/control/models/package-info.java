/** Publishing, planning, loading and withdrawing models. */
@NullMarked
package coop.sahkar.coordinator.control.models;

import org.jspecify.annotations.NullMarked;
