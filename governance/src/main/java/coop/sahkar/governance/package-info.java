/** The co-operative's rules: policy, accounts and rate limits. Pure values and functions. */
@NullMarked
package coop.sahkar.governance;

import org.jspecify.annotations.NullMarked;
