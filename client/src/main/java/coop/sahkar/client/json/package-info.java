/** A minimal JSON value model that depends only on Jackson's streaming parser. */
@NullMarked
package coop.sahkar.client.json;

import org.jspecify.annotations.NullMarked;
