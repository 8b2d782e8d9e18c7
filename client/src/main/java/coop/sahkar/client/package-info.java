/**
 * A client for the language models of a Sahkar pool, with fallback to other services when the pool
 * is overloaded or unreachable. Runs on Java 17 and newer.
 *
 * <h2>Getting started</h2>
 *
 * <p>The entry point is {@link coop.sahkar.client.InferenceClient}. This example streams a
 * completion from a pool and prints the token counts:
 *
 * {@snippet file="coop/sahkar/client/ExampleTest.java" region="example"}
 *
 * <p>{@code complete} waits for the full completion instead; {@code publish} delivers it to a
 * reactive subscriber. One client serves any number of threads; close it when done.
 *
 * <h2>Fallback providers</h2>
 *
 * <p>List {@linkplain coop.sahkar.client.provider.Provider providers} in order of preference: a
 * pool, any service compatible with the {@linkplain coop.sahkar.client.http.OpenAiProvider OpenAI}
 * or {@linkplain coop.sahkar.client.http.AnthropicProvider Anthropic} API, or one of the
 * {@linkplain coop.sahkar.client.catalog.Catalog free services} that this library knows. The client
 * tries the first eligible provider, and moves on if it fails, is rate-limited or lacks a feature
 * that the request needs.
 *
 * {@snippet file="coop/sahkar/client/ExampleTest.java" region="providers"}
 *
 * <p>Services that may train on request data are skipped unless the policy has {@link
 * coop.sahkar.client.routing.Policy#allowTraining()}.
 *
 * <h2>Tools</h2>
 *
 * <p>The model requests tool calls; you execute them and send a new request with the results. Pass
 * each {@link coop.sahkar.client.ToolCall} back unchanged.
 *
 * {@snippet file="coop/sahkar/client/ExampleTest.java" region="tools"}
 *
 * <h2>Errors</h2>
 *
 * <p>An {@link coop.sahkar.client.InferenceException} says what failed and what to do next. Its
 * nested classes distinguish the causes, and {@code tried()} lists all failed attempts.
 *
 * <h2>Other packages</h2>
 *
 * <p>{@code routing} selects providers; {@code pool} and {@code http} implement the protocols;
 * {@code catalog} lists free services; {@code provider} has the interfaces for adding another kind
 * of service.
 */
@NullMarked
package coop.sahkar.client;

import org.jspecify.annotations.NullMarked;
