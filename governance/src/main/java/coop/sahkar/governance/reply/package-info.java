/**
 * The replies of the administrative HTTP API, which the gateway writes and the commands read.
 * docs/admin-api.md describes their fields, and {@link coop.sahkar.governance.reply.ReplyJson} how
 * a record becomes JSON. Times are Unix seconds, and {@code object} names the reply's type.
 */
@NullMarked
package coop.sahkar.governance.reply;

import org.jspecify.annotations.NullMarked;
