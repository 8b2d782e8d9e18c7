package coop.sahkar.proto;

import io.grpc.Status;
import java.util.Arrays;
import java.util.List;
import java.util.function.Function;
import java.util.regex.MatchResult;
import java.util.regex.Matcher;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * Rewrites the error messages of Netty, gRPC and the JDK's TLS for users. It works on text, because
 * these libraries tell most failures apart only by their messages, and because nodes embed such
 * messages in the errors that they report.
 */
@Internal
public final class NetworkErrors {
    /**
     * Regular expression for a TLS alert that rejects a certificate. The JDK exposes a peer's alert
     * only in the exception's message.
     */
    public static final String CERTIFICATE_ALERT =
            "Received fatal alert: (?:\\w*certificate\\w*|unknown_ca)";

    /** Longer text is truncated, which bounds the time spent matching what a peer sent. */
    private static final int MAX_CHARS = 16_384;

    private static final String CODE =
            Arrays.stream(Status.Code.values())
                    .filter(code -> code != Status.Code.OK)
                    .map(Enum::name)
                    .collect(Collectors.joining("|", "(", ")"));

    /** The rest of a library's message: up to the parenthesis that encloses it, if any. */
    private static final String REST = "(?:[^()\\n]++|\\([^()\\n]*+\\))*+";

    private static final String CLOSED = "the connection was closed";
    private static final String TLS_FAILED = "the TLS handshake failed";

    private record Rule(Pattern pattern, Function<MatchResult, String> replacement) {}

    /** Applied in order: first remove the wrapping, then translate the message inside. */
    private static final List<Rule> RULES =
            List.of(
                    rule("\\s*Channel Pipeline: \\[[^\\]]*+\\]?", ""),
                    new Rule(
                            Pattern.compile(
                                    "(?s)Status\\{code=%s, description=(.*?), cause=.*\\}"
                                            .formatted(CODE)),
                            match -> match.group(2).equals("null") ? code(match) : match.group(2)),
                    rule(
                            "\\b(?:javax?\\.net|io\\.grpc|io\\.netty|sahkar\\.shaded)\\.[\\w.$]+Exception: ",
                            ""),
                    rule("\\b" + CODE + ": ", ""),
                    new Rule(Pattern.compile("(?<=\\()" + CODE + "(?=\\))"), NetworkErrors::code),
                    rule("\\b\\w++\\(\\.\\.\\) failed(?: with error\\(-?\\d+\\))?: ", ""),
                    rule("(?<=Connection refused): [\\w.-]*/[^\\s)]+", ""),
                    rule("\\(\\w+_\\w+\\) (?=Received fatal alert)", ""),
                    rule("\\((?:\\w+_)*certificate(?:_\\w+)*\\) ", ""),
                    rule(CERTIFICATE_ALERT, "the peer rejected this node's certificate"),
                    rule("Received fatal alert: \\w+", TLS_FAILED),
                    rule("(?<=outside its validity period): " + REST, ""),
                    rule(
                            "(?:PKIX path|unable to find valid certification path|Path does not chain"
                                    + "|signature check failed|Signature does not match)"
                                    + REST,
                            "the certificate is not from this co-operative's CA"),
                    rule(
                            "(?:validity check failed|NotAfter: |NotBefore: )" + REST,
                            "the certificate has expired or is not yet valid"),
                    rule("not an SSL/TLS record(?:: \\p{XDigit}+)?", "the peer does not use TLS"),
                    rule(
                            "(?:First received frame was not SETTINGS|http2 exception)" + REST,
                            "the peer requires TLS or is not a Sahkar node"),
                    rule(
                            "(?:ssl exception|General OpenSslEngine problem|Failed ALPN negotiation"
                                    + "|error:\\p{XDigit}{8}:SSL routines)"
                                    + REST,
                            TLS_FAILED),
                    rule("handshake timed out after \\d+ ?ms", "the TLS handshake timed out"),
                    rule("connection timed out after \\d+ ms" + REST, "the connection timed out"),
                    rule(
                            "(?:CallOptions deadline exceeded|deadline exceeded after \\d"
                                    + "|ClientCall started after|Deadline \\w+ will be exceeded)"
                                    + REST,
                            describe(Status.Code.DEADLINE_EXCEEDED)),
                    rule("Keepalive failed" + REST, "the peer stopped responding"),
                    rule(
                            "(?:Network closed for unknown reason|RST_STREAM closed stream"
                                    + "|(?:Abrupt )?GOAWAY |Connection closed (?:after GOAWAY|while)"
                                    + "|(?:Subc|C)hannel shutdown(?:Now)? invoked|\\bchannel closed"
                                    + "|SSLEngine closed already)"
                                    + REST,
                            CLOSED),
                    rule("\\bio exception\\b", describe(Status.Code.UNAVAILABLE)));

    /** What a donor does about a line that drops large packets. */
    public static final String LARGE_PACKETS_REMEDY =
            "lower the machine's MTU to 1280, or enable MSS clamping in the router";

    private NetworkErrors() {}

    /** Describes the exception that ended or prevented a connection. */
    public static String describe(Throwable failure) {
        String message = failure.getMessage();
        return message == null ? CLOSED : rewrite(message);
    }

    /** Describes a status code, for a status that has no description. */
    static String describe(Status.Code code) {
        return switch (code) {
            case OK -> "the call ended";
            case CANCELLED -> "the call was cancelled";
            case DEADLINE_EXCEEDED -> "the call timed out";
            case UNAVAILABLE -> "the connection failed";
            case UNIMPLEMENTED -> "the server is another kind of node, or runs an older release";
            case UNAUTHENTICATED, PERMISSION_DENIED -> "access was denied";
            case RESOURCE_EXHAUSTED -> "a limit was exceeded";
            case NOT_FOUND -> "not found";
            case INVALID_ARGUMENT, OUT_OF_RANGE, ALREADY_EXISTS, FAILED_PRECONDITION, ABORTED ->
                    "the call was rejected";
            case UNKNOWN, INTERNAL, DATA_LOSS -> "internal error";
        };
    }

    /** Replaces the library messages within a text, and keeps the rest. */
    public static String rewrite(String text) {
        String result = text.substring(0, Math.min(text.length(), MAX_CHARS));
        for (Rule rule : RULES) {
            result =
                    rule.pattern()
                            .matcher(result)
                            .replaceAll(match ->
                                    Matcher.quoteReplacement(rule.replacement().apply(match)));
        }
        return result;
    }

    private static String code(MatchResult match) {
        return describe(Status.Code.valueOf(match.group(1)));
    }

    private static Rule rule(String regex, String replacement) {
        return new Rule(Pattern.compile(regex), match -> replacement);
    }
}
