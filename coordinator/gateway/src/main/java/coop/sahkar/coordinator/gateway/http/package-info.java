/** HTTP concerns of every route: authentication, CORS, paths and error formats. */
@NullMarked
package coop.sahkar.coordinator.gateway.http;

import org.jspecify.annotations.NullMarked;
