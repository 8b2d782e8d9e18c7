@NullMarked
package coop.sahkar.coordinator.gateway.page;

import org.jspecify.annotations.NullMarked;
