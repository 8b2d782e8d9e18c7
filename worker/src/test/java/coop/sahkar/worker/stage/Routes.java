package coop.sahkar.worker.stage;

import com.google.protobuf.ByteString;
import coop.sahkar.proto.KvTerms;
import coop.sahkar.proto.RouteStage;
import coop.sahkar.proto.SealedTicket;
import coop.sahkar.proto.SessionId;
import coop.sahkar.proto.Span;
import coop.sahkar.proto.Ticket;
import coop.sahkar.worker.engine.RecordingSink;
import coop.sahkar.worker.head.GenerationStart;
import coop.sahkar.worker.head.GenerationStartFixture;
import coop.sahkar.worker.prompt.TextAssembler;
import coop.sahkar.worker.warmup.LetterVocabulary;
import java.util.ArrayList;
import java.util.List;

/** Creates routes, tickets, sampling parameters and generations for tests. */
public final class Routes {
    private Routes() {}

    /** A route of {@code stages} stages through workers w0, w1, …; spans as even as they can be. */
    public static List<RouteStage> even(int stages) {
        List<RouteStage> route = new ArrayList<>();
        for (int i = 0; i < stages; i++) {
            Span span =
                    new Span(i * FakeStage.BLOCKS / stages, (i + 1) * FakeStage.BLOCKS / stages);
            route.add(new RouteStage("w" + i, "host" + i + ":1", span));
        }
        return route;
    }

    public static SealedTicket ticket(
            long session, int epoch, List<RouteStage> route, int maxPositions) {
        return ticket(session, epoch, route, maxPositions, "");
    }

    public static SealedTicket ticket(
            long session, int epoch, List<RouteStage> route, int maxPositions, String account) {
        Ticket ticket =
                new Ticket(
                        new SessionId(0, session),
                        epoch,
                        "fake@0",
                        FakeStage.BLOCKS,
                        route,
                        account,
                        maxPositions,
                        Long.MAX_VALUE,
                        1);
        // Simulated links pass messages by reference, so any key turns token encryption on.
        ByteString tailKey = route.size() > 2 ? ByteString.copyFromUtf8("key") : ByteString.EMPTY;
        return new SealedTicket(ticket.withTailKey(tailKey), new byte[0], new byte[0], "key");
    }

    /** Returns the ticket as it is issued for a route with an older worker. */
    public static SealedTicket withoutTailKey(SealedTicket sealed) {
        return new SealedTicket(
                sealed.ticket().withTailKey(ByteString.EMPTY), new byte[0], new byte[0], "key");
    }

    public static SealedTicket withKv(SealedTicket sealed, KvTerms terms) {
        return new SealedTicket(sealed.ticket().withKv(terms), new byte[0], new byte[0], "key");
    }

    public static Sampling sampling(long seed) {
        return Sampling.builder().temperature(1).seed(seed).build();
    }

    public static GenerationStart start(
            SealedTicket ticket, long seed, int[] prompt, int maxTokens, RecordingSink sink) {
        return start(ticket, seed, prompt, new int[0], maxTokens, sink);
    }

    public static GenerationStart start(
            SealedTicket ticket,
            long seed,
            int[] prompt,
            int[] committed,
            int maxTokens,
            RecordingSink sink) {
        TextAssembler text = new TextAssembler(new LetterVocabulary(), List.of(), committed.length);
        return GenerationStartFixture.of(
                ticket, sampling(seed), prompt, committed, maxTokens, text, sink, 1, 0);
    }

    /** Returns the tokens that the model generates, up to its end token or {@code maxTokens}. */
    public static List<Integer> expected(int[] prompt, long seed, int maxTokens) {
        List<Integer> tokens = new ArrayList<>();
        for (int token : FakeStage.completion(prompt, seed, maxTokens)) {
            tokens.add(token);
            if (token == 0) {
                break;
            }
        }
        return tokens;
    }

    /** A prompt of {@code length} tokens that depends on {@code salt}. */
    public static int[] prompt(int length, long salt) {
        int[] prompt = new int[length];
        for (int i = 0; i < length; i++) {
            prompt[i] = 1 + (int) Math.floorMod(salt * 31 + i * 17L + i * salt, 60L);
        }
        return prompt;
    }
}
