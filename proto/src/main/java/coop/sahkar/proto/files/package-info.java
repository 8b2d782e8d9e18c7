/** Syncing files and directories, for every module that stores data. */
@NullMarked
package coop.sahkar.proto.files;

import org.jspecify.annotations.NullMarked;
