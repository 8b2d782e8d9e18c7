package coop.sahkar.client;

/**
 * A tool that the model may call.
 *
 * @param name letters, digits, {@code _} and {@code -}
 * @param description tells the model what the tool does and when to use it
 * @param parameters the JSON schema of the arguments object
 */
public record Tool(String name, String description, String parameters) {}
