/** What the tests of all modules share: stages, the hang timeout and a manual clock. */
@NullMarked
package coop.sahkar.testing;

import org.jspecify.annotations.NullMarked;
