package coop.sahkar.client.http;

import coop.sahkar.client.provider.Failure;
import coop.sahkar.client.provider.FailureKind;
import java.util.Locale;
import java.util.regex.Pattern;

/**
 * What a refusal means for the next step. A status alone does not tell: services send an empty
 * account as 400, a rate as 413, an option that one model lacks as a mistake of the caller.
 *
 * @param kind why
 * @param again whether the same service may take the same request later
 * @param elsewhere whether another service may take it, though the kind is final
 */
record ErrorClassification(FailureKind kind, boolean again, boolean elsewhere) {
    private static final Pattern SPENT =
            any(
                    "insufficient[ _](quota|balance|credit|fund)",
                    "credit (balance|limit)",
                    "exceeded_current_quota",
                    "usage limit",
                    "(no|out of|more|used all|exhausted) (\\w+ )?credits",
                    "credits? (\\w+ )?(exhausted|depleted|used up)",
                    "(spend|spending|hard)[ _]limit",
                    "payment required",
                    "billing[ _](not[ _]active|hard)",
                    "arrearage",
                    "limit: 0\\b");

    /** Limits that no retry of today outlasts. */
    private static final Pattern LONG =
            any(
                    "per[ _-]?(day|month|week)",
                    "by(day|month)",
                    "/ ?(day|month)",
                    "\\b[rt]pd\\b",
                    "(daily|monthly|weekly) (\\w+ )?(limit|quota|usage|included|allowance)",
                    "86400");

    private static final Pattern RATE =
            any(
                    "rate[ _-]?limit",
                    "too many requests",
                    "throttl",
                    "resource_exhausted",
                    "tokens per min",
                    "requests per min",
                    "\\b[rt]pm\\b");

    /** The request alone is more than a minute allows. */
    private static final Pattern NEVER_FITS = any("request too large", "must be reduced");

    private static final Pattern BILLING = any("billing");

    private static final Pattern KEY =
            any("api[ _]key[ _](\\w+ )?(invalid|not valid|expired)", "invalid[ _]api[ _]key");

    private static final Pattern MODEL =
            any(
                    "model[ _](not[ _]found|decommissioned|terms)",
                    "(unknown|invalid|no such) model\\b",
                    "model \\S+ (does not exist|is not found|was not found|not found)",
                    "not a valid model");

    private static final Pattern CONTEXT =
            any(
                    "context[ _](length|window|size|limit)",
                    "maximum context",
                    "(prompt|input|request) (is )?too (long|large)",
                    "too many tokens",
                    "reduce the length",
                    "input token count",
                    "maximum number of (input )?tokens",
                    "string_above_max_length");

    private static final Pattern BUSY =
            any("overloaded", "try again later", "temporarily", "currently loading", "at capacity");

    /** The model wrote what the service could not read; another model may do better. */
    private static final Pattern GARBLED =
            any("tool_use_failed", "json_validate_failed", "failed to (call|generate|parse)");

    /** What one service lacks, forbids, or wants back that only it can have given. */
    private static final Pattern LACKS =
            any(
                    "(not|n't|only|un)[ _]?(\\w+ )?support",
                    "extra(_forbidden| inputs| fields)",
                    "(unknown|unrecogni[sz]ed|unexpected|unsupported) \\w+",
                    "(not|no longer|never) (\\w+ )?(allowed|permitted|enabled|available|accepted)",
                    "not[ _](allowed|implemented|permitted)",
                    "deprecated",
                    "cannot (both )?be (\\w+ )?(specified|set|used|combined)",
                    "incompatible",
                    "only the default",
                    "(call|use)[ _.]id",
                    "thought_signature",
                    "reasoning_content");

    /** What one service does not want to read another may. */
    private static final Pattern CENSORED =
            any("content[ _](policy|filter|management)", "moderation", "flagged");

    /** The model is there, but nobody serves it with what the request asks for. */
    private static final Pattern NO_ENDPOINT = any("no endpoints? .*(support|policy|handle)");

    /** Options of a request, by the names that services call them. */
    private static final Pattern OPTION =
            any(
                    "\\btemperature\\b",
                    "\\b(top|min|typical)_[pka]\\b",
                    "\\b(frequency|presence|repetition|repeat)_penalty\\b",
                    "\\bmax_(completion_|output_|new_)?tokens\\b",
                    "\\b(logit_bias|random_seed|stop_sequences|stream_options|response_format)\\b",
                    "\\b(json_schema|parallel_tool_calls|tool_choice|additionalproperties)\\b",
                    "\\b(continue_final_message|add_generation_prompt)\\b",
                    "['\"`](seed|stop|stream|prefix|strict|tools|n)['\"`]",
                    "^(seed|stop|stream|prefix|tools)\\b");

    private static Pattern any(String... alternatives) {
        return Pattern.compile(String.join("|", alternatives));
    }

    private static ErrorClassification of(FailureKind kind) {
        return new ErrorClassification(kind, kind.passes(), false);
    }

    /**
     * Reads a refusal.
     *
     * @param status of HTTP
     * @param field at fault, as the service names it; may be empty
     * @param words codes and sentences, as the service wrote them
     */
    static ErrorClassification of(int status, String field, String words) {
        String said = words.toLowerCase(Locale.ROOT);
        return switch (status) {
            case 401 -> of(FailureKind.AUTH);
            case 402 -> of(FailureKind.QUOTA);
            case 403 -> forbidden(said);
            case 404, 410 -> says(said, NO_ENDPOINT) ? LIMIT : of(FailureKind.NOT_FOUND);
            case 408 -> of(FailureKind.TIMEOUT);
            case 409, 423, 424, 498, 499 -> of(FailureKind.OVERLOAD);
            case 405, 406, 407, 415, 426, 501, 505 -> of(FailureKind.BROKEN);
            case 413 -> says(said, RATE) ? rate(said) : of(FailureKind.CONTEXT);
            case 425, 429 -> rate(said);
            case 451 -> LIMIT;
            default -> {
                if (status >= 500) {
                    yield of(says(said, CONTEXT) ? FailureKind.CONTEXT : FailureKind.OVERLOAD);
                }
                yield status < 400 ? of(FailureKind.BROKEN) : request(field, said);
            }
        };
    }

    private static final ErrorClassification LIMIT =
            new ErrorClassification(FailureKind.BAD_REQUEST, false, true);

    private static ErrorClassification forbidden(String said) {
        if (says(said, SPENT)) {
            return of(FailureKind.QUOTA);
        }
        if (says(said, RATE)) {
            return rate(said);
        }
        return says(said, CENSORED) ? LIMIT : of(FailureKind.AUTH);
    }

    /** Where money is only mentioned, as what would raise the limit, it is a rate. */
    private static ErrorClassification rate(String said) {
        if (says(said, SPENT) || says(said, LONG)) {
            return of(FailureKind.QUOTA);
        }
        return new ErrorClassification(FailureKind.RATE, !says(said, NEVER_FITS), false);
    }

    private static ErrorClassification request(String field, String said) {
        if (says(said, SPENT)) {
            return of(FailureKind.QUOTA);
        }
        if (says(said, KEY)) {
            return of(FailureKind.AUTH);
        }
        if (says(said, MODEL)) {
            return of(FailureKind.NOT_FOUND);
        }
        if (says(said, CONTEXT)) {
            return of(FailureKind.CONTEXT);
        }
        if (says(said, RATE)) {
            return rate(said);
        }
        if (says(said, GARBLED)) {
            return of(FailureKind.BROKEN);
        }
        if (Failure.isOption(field)
                || says(said, LACKS)
                || says(said, OPTION)
                || says(said, CENSORED)) {
            return LIMIT;
        }
        if (says(said, BUSY)) {
            return of(FailureKind.OVERLOAD);
        }
        return of(says(said, BILLING) ? FailureKind.QUOTA : FailureKind.BAD_REQUEST);
    }

    private static boolean says(String said, Pattern any) {
        return any.matcher(said).find();
    }
}
