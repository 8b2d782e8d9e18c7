package coop.sahkar.deploy.judge;

/**
 * A token of an answer beside those that could have stood in its place, as an undisturbed model
 * sees them behind the very same text.
 *
 * @param bytes of text that it stands for, as UTF-8; 0 for the token that ends an answer
 * @param lead by how much its logit is above the best of all others; below 0: another was likelier
 */
public record TokenMargin(int bytes, double lead) {}
