package coop.sahkar.deploy.server.judge;

/**
 * How a token of a completion compares with its alternatives, as scored without faults after the
 * same text.
 *
 * @param bytes the token's length in UTF-8; 0 for the end-of-generation token
 * @param margin its logit minus the highest other logit; negative if another token was more likely
 */
public record TokenMargin(int bytes, double margin) {}
