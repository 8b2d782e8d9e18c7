/** HTTP client support: proxies, redirects and model hub authentication. */
@NullMarked
package coop.sahkar.worker.web;

import org.jspecify.annotations.NullMarked;
