package coop.sahkar.client.catalog;

import java.time.LocalDate;

/**
 * A claim about a provider, with its source.
 *
 * @param value the claim
 * @param source where it was found
 * @param date when it was checked
 * @param verified whether the source is the provider itself
 * @param note additional remarks; may be empty
 */
public record Fact(String value, String source, LocalDate date, boolean verified, String note) {}
