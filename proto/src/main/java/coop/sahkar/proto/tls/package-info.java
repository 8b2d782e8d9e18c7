/** Node identity: keys, certificates, joining a co-operative, and mutual TLS between nodes. */
@NullMarked
package coop.sahkar.proto.tls;

import org.jspecify.annotations.NullMarked;
