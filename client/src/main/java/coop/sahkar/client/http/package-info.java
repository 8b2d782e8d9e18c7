/**
 * HTTP providers for the OpenAI and Anthropic APIs. All reads are bounded, and a malformed response
 * becomes a failure that describes what was received.
 */
@NullMarked
package coop.sahkar.client.http;

import org.jspecify.annotations.NullMarked;
