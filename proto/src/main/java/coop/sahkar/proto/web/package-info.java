/** Proxies from the environment. */
@NullMarked
package coop.sahkar.proto.web;

import org.jspecify.annotations.NullMarked;
