/** Decodes the image files of a chat into the pixels that a head receives. */
@NullMarked
package coop.sahkar.coordinator.gateway.image;

import org.jspecify.annotations.NullMarked;
