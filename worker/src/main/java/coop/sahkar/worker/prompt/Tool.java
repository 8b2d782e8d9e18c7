package coop.sahkar.worker.prompt;

/**
 * A function tool that the model may call.
 *
 * @param description may be empty
 * @param parameters JSON schema of its arguments; empty if it takes none
 */
public record Tool(String name, String description, String parameters) {}
