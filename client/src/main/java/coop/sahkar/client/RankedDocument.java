package coop.sahkar.client;

/**
 * A document and its relevance to a query.
 *
 * @param index its position in the request
 * @param text the document
 * @param score from 0 to 1; higher is more relevant
 */
public record RankedDocument(int index, String text, double score) {}
