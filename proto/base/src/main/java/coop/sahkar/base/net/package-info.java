/** Addresses, ports, and the counting and limiting of traffic. */
@NullMarked
package coop.sahkar.base.net;

import org.jspecify.annotations.NullMarked;
