/** The prefix cache's disk tier: encrypted files of KV state, within a budget. */
@NullMarked
package coop.sahkar.worker.diskcache;

import org.jspecify.annotations.NullMarked;
