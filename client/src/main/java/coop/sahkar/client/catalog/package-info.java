/**
 * A catalog of services with a free tier; every fact has a source and a date. The data is in {@code
 * providers.json}.
 */
@NullMarked
package coop.sahkar.client.catalog;

import org.jspecify.annotations.NullMarked;
