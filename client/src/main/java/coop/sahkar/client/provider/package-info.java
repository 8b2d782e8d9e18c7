/**
 * The service provider interface of the client: {@link coop.sahkar.client.provider.Provider} and
 * its value types. Implement it to add a service that uses neither the pool's protocol nor the
 * OpenAI or Anthropic API.
 */
@NullMarked
package coop.sahkar.client.provider;

import org.jspecify.annotations.NullMarked;
