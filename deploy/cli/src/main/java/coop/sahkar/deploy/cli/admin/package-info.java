/**
 * Commands for status, certificates, keys, policy, votes, usage, the ledger and worker exclusion.
 */
@NullMarked
package coop.sahkar.deploy.cli.admin;

import org.jspecify.annotations.NullMarked;
