package coop.sahkar.coordinator.gateway.core;

import java.nio.file.Path;
import java.util.Optional;

/**
 * What a gateway packs the installer's downloads from.
 *
 * @param distribution the folder with {@code bin} and {@code lib}
 * @param javaHome the JDK whose jlink makes the donors' Java runtime
 * @param cache a folder for the archives, which the gateway empties before it packs the first
 * @param version the distribution's version
 * @param llamaMirror where llama.cpp's release archives are fetched; empty if they are not
 */
public record DownloadSource(
        Path distribution,
        Path javaHome,
        Path cache,
        String version,
        Optional<String> llamaMirror) {}
