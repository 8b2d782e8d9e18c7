/** The HTTP client and the downloader. */
@NullMarked
package coop.sahkar.base.http;

import org.jspecify.annotations.NullMarked;
