package coop.sahkar.worker.external.api;

import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;

/**
 * A model as an engine lists it. Two listings are equal unless the engine has changed the model.
 *
 * @param name the engine's name for it
 * @param revision changes with the weights or the context, as far as the engine shows that
 * @param origin the file name or hub repository that the engine has loaded; empty if unknown
 * @param file its GGUF file, if the engine runs on this machine and names one
 * @param metadata the scalar GGUF metadata that the engine shows, by key
 */
public record EngineModel(
        String name,
        String revision,
        String origin,
        Optional<Path> file,
        Map<String, String> metadata) {}
