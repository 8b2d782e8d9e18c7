package coop.sahkar.proto;

import coop.sahkar.proto.v1.Started;
import java.util.Set;

/**
 * Defines what counts as a tool call in a completion.
 *
 * @param names the names of the offered tools
 * @param parallel whether several calls are allowed; otherwise all output after the first is
 *     discarded
 */
@Internal
public record CallRules(Set<String> names, boolean parallel) {

    /** Creates a parser for the tool call syntax announced in the {@code Started} event. */
    public CallReader reader(Started started) {
        return new CallReader(
                CallSyntax.fromWire(started.getCallSyntax()).orElse(CallSyntax.TAGGED), this);
    }
}
