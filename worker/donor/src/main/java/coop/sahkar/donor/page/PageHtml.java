package coop.sahkar.donor.page;

import coop.sahkar.base.PoolStyle;
import coop.sahkar.base.Release;
import coop.sahkar.donor.AutoUpgrade;
import coop.sahkar.donor.Contribution;
import coop.sahkar.donor.Controls;
import coop.sahkar.donor.LentEngine;
import coop.sahkar.donor.Limit;
import coop.sahkar.donor.Problems;
import coop.sahkar.donor.Schedule;
import coop.sahkar.donor.Supervisor;
import coop.sahkar.proto.ByteSizes;
import coop.sahkar.proto.v1.PoolNotice;
import java.time.DayOfWeek;
import java.time.LocalDate;
import java.time.ZoneId;
import java.time.ZoneOffset;
import java.time.format.DateTimeFormatter;
import java.time.format.TextStyle;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Optional;
import java.util.function.Function;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Renders the worker's page. It has no scripts: the status is a frame that reloads itself. */
final class PageHtml {
    private static final DateTimeFormatter WHEN =
            DateTimeFormatter.ofPattern("d MMM HH:mm", Locale.ENGLISH);

    private static final int DAY_HOURS = 24;
    private static final int HOURS_PER_LABEL = 6;

    private static final String DOCUMENT =
            """
            <!doctype html>
            <html lang="en">
            <meta charset="utf-8">
            <meta name="viewport" content="width=device-width, initial-scale=1">
            <title>Sahkar worker</title>
            <style>
            %s
            :root { color-scheme: light dark; font: 16px/1.55 system-ui, sans-serif; }
            body { margin: 0; background: var(--paper); color: var(--ink); }
            main { max-width: 42rem; margin: 0 auto; padding: 0 1rem 2rem; }
            iframe { width: 100%%; height: 23rem; border: 0; }
            @media (max-width: 30rem) { iframe { height: 32rem; } }
            input, select, button { font: inherit; padding: .4rem .8rem; border: 1px solid var(--line);
                border-radius: .5rem; background: var(--card); color: inherit; }
            .primary { border-color: var(--primary); background: var(--primary); color: var(--on-primary); }
            .week { width: 100%%; table-layout: fixed; border-spacing: 1px; font-size: .8rem; }
            .week th { color: var(--muted); font-weight: 400; text-align: start; }
            .week td { height: 1.1rem; border-radius: 2px; background: var(--soft); }
            .week .open { background: var(--replicas3); }
            .days { display: flex; align-items: end; gap: 2px; height: 3.5rem; margin-bottom: .7rem;
                border-bottom: 1px solid var(--line); }
            .days span { flex: 1; background: var(--replicas3); }
            p { margin: .5rem 0; }
            label { font-weight: 600; }
            dl { display: flex; flex-wrap: wrap; gap: .5rem 2.5rem; }
            dd { margin: 0; font-size: 1.5rem; }
            small { display: block; }
            small, dt { color: var(--muted); }
            .limit { display: flex; flex-wrap: wrap; gap: .2rem 1rem; margin: .7rem 0; }
            .limit label { flex: 0 0 15rem; padding-top: .35rem; }
            .limit div { flex: 1 1 15rem; }
            .limit input { width: 100%%; box-sizing: border-box; }
            .error { color: var(--bad); overflow-wrap: anywhere; }
            </style>
            %s
            </html>
            """;

    /** The colours of the pool's pages, for light and dark. */
    private static final String COLOURS = PoolStyle.colours();

    private PageHtml() {}

    /** The hidden field with a limit's value from when the page was opened. */
    static String shownField(Limit limit) {
        return "shown-" + limit.key();
    }

    /**
     * The whole page.
     *
     * @param typed the text of each field
     * @param shown its text before the donor typed
     * @param errors the fields that were refused, and why
     */
    static String page(
            Function<Limit, String> typed,
            Function<Limit, String> shown,
            Map<Limit, String> errors,
            Controls saved,
            Supervisor.Status status) {
        StringBuilder fields = new StringBuilder();
        for (Limit limit : Limit.values()) {
            String note =
                    saved.isSet(limit)
                            ? "Now: " + saved.describe(limit)
                            : "Default: %s. Example: %s"
                                    .formatted(limit.byDefault(), limit.example());
            if (status.engine().isPresent() && !limit.appliesToEngine()) {
                note = "Not used while the worker lends an engine";
            }
            fields.append(
                    """
                    <div class="limit"><label for="%1$s">%2$s</label><div>
                    %3$s<input type="hidden" name="%6$s" value="%7$s">
                    <small id="%1$s-note" class="%4$s">%5$s</small></div></div>
                    """
                            .formatted(
                                    limit.key(),
                                    limit.label(),
                                    field(limit, typed.apply(limit)),
                                    errors.containsKey(limit) ? "error" : "",
                                    escape(errors.getOrDefault(limit, note)),
                                    shownField(limit),
                                    escape(shown.apply(limit))));
        }
        return DOCUMENT.formatted(
                COLOURS,
                """
                <main>
                <h1>Your Sahkar worker</h1>
                <iframe src="status" title="Status"></iframe>
                <form method="post" action="pause">
                <button>Pause</button>
                <select name="duration" aria-label="Length of the pause">
                <option value="">until I resume</option>
                <option value="1h">for 1 hour</option>
                <option value="2h">for 2 hours</option>
                <option value="8h">for 8 hours</option>
                </select>
                <button formaction="resume">Resume</button>
                </form>
                %s
                        <h2>Limits</h2>
                %s
                <form method="post" action="limits">
                %s
                <button class="primary">Save limits</button>
                </form>
                <h2>Checks</h2>
                <p>The pool tests this machine with random inputs. If your account is a guest,
                members' machines also recompute a sample of its responses; most are not checked.
                Altered responses suspend the account, and rounding does not.</p>
                </main>
                """
                        .formatted(
                                HistoryHtml.of(status.notice().getHistory()) + week(saved),
                                introduction(errors),
                                fields));
    }

    private static String introduction(Map<Limit, String> errors) {
        return errors.isEmpty()
                ? "<p>Changes apply at once, and are remembered. An empty field means the default.</p>"
                : "<p class=\"error\" role=\"alert\">Nothing was saved. Correct the marked fields.</p>";
    }

    /** A grid of the week's hours, in local time. */
    private static String week(Controls saved) {
        Schedule hours =
                Schedule.parse(saved.isSet(Limit.HOURS) ? saved.text(Limit.HOURS) : "always");
        StringBuilder grid =
                new StringBuilder(
                        "<h2>Hours</h2><table class=\"week\" role=\"img\" aria-label=\"%s\"><tr><th colspan=\"3\">Day</th>"
                                .formatted(escape(hours.toString())));
        for (int hour = 0; hour < DAY_HOURS; hour += HOURS_PER_LABEL) {
            grid.append("<th colspan=\"%d\">%d:00</th>".formatted(HOURS_PER_LABEL, hour));
        }
        for (DayOfWeek day : DayOfWeek.values()) {
            grid.append(
                    "<tr><th colspan=\"3\">%s</th>"
                            .formatted(day.getDisplayName(TextStyle.SHORT, Locale.ENGLISH)));
            for (int hour = 0; hour < DAY_HOURS; hour++) {
                boolean open =
                        hours.isOpen(
                                LocalDate.EPOCH.with(day).atTime(hour, 30).atZone(ZoneOffset.UTC));
                grid.append(open ? "<td class=\"open\"></td>" : "<td></td>");
            }
        }
        return grid.append("</table><small>The worker may run in the green hours.</small>")
                .toString();
    }

    /** The pool, the layers that this machine serves, and what is down. */
    private static String pool(Supervisor.Status status) {
        PoolNotice notice = status.notice();
        List<String> refused = status.controls().modelNames(notice, false);
        String warning =
                notice.getOutage().isEmpty()
                        ? Supervisor.dependencyWarning(notice)
                        : notice.getOutage();
        return paragraph("", notice.getPoolName().isEmpty() ? "" : "Pool: " + notice.getPoolName())
                + paragraph("", status.layers().isEmpty() ? "" : "Model: " + status.layers())
                + status.engine().map(LentEngine::lines).orElse(List.of()).stream()
                        .map(line -> paragraph("", line))
                        .collect(Collectors.joining())
                + paragraph("", notice.getActivity())
                + paragraph(
                        "",
                        refused.isEmpty() ? "" : "Not allowed here: " + String.join(", ", refused))
                + paragraph(
                        "error",
                        String.join(" ", status.controls().unmatchedModels(notice.getModelsList())))
                + paragraph(notice.getOutage().isEmpty() ? "" : "error", warning)
                + paragraph(
                        "",
                        AutoUpgrade.notice(new Release(notice.getSoftware()), Release.current()));
    }

    private static String paragraph(String style, String text) {
        return text.isEmpty() ? "" : "<p class=\"%s\">%s</p>".formatted(style, escape(text));
    }

    static String status(Supervisor.Status status, Problems problems, ZoneId zone) {
        String alarm =
                Optional.ofNullable(problems.current().get(Problems.Kind.RECORD))
                        .map(text -> "<p class=\"error\">" + escape(text) + "</p>")
                        .orElse("");
        String problem =
                problems.last()
                        .map(one ->
                                "<p class=\"error\">Last problem, %s: %s</p>"
                                        .formatted(
                                                WHEN.format(one.since().atZone(zone)),
                                                escape(one.message())))
                        .orElse(
                                alarm.isEmpty()
                                        ? "<p>No problems since the worker started.</p>"
                                        : "");
        Contribution given = status.given();
        return DOCUMENT.formatted(
                COLOURS,
                String.format(
                        Locale.ENGLISH,
                        """
                        <meta http-equiv="refresh" content="2">
                        %s<p><strong>%s</strong></p>%s
                        <dl><div><dt>Tokens today</dt><dd>%,d</dd></div>
                        <div><dt>Tokens in total</dt><dd>%,d</dd></div>
                        <div><dt>Traffic this month</dt><dd>%s</dd></div>
                        <div><dt>Disk writes today</dt><dd>%s</dd></div></dl>
                        %s
                        """,
                        alarm,
                        escape(status.activity()),
                        pool(status),
                        given.tokensToday(),
                        given.tokensInTotal(),
                        ByteSizes.format(given.trafficBytes()),
                        ByteSizes.format(given.writtenToday().total()),
                        problem));
    }

    static String message(String text) {
        return DOCUMENT.formatted(COLOURS, "<main><p>" + escape(text) + "</p></main>");
    }

    private static String escape(String text) {
        return text.replace("&", "&amp;")
                .replace("<", "&lt;")
                .replace(">", "&gt;")
                .replace("\"", "&quot;");
    }

    private static String field(Limit limit, String typed) {
        String attributes =
                "id=\"%1$s\" name=\"%1$s\" aria-describedby=\"%1$s-note\"".formatted(limit.key());
        if (limit.choices().isEmpty()) {
            return "<input %s value=\"%s\">".formatted(attributes, escape(typed));
        }
        return Stream.of(List.of(""), limit.choices(), List.of(typed))
                .flatMap(List::stream)
                .distinct()
                .map(value ->
                        "<option value=\"%s\"%s>%s</option>"
                                .formatted(
                                        escape(value),
                                        value.equals(typed) ? " selected" : "",
                                        value.isEmpty() ? "default" : escape(value)))
                .collect(Collectors.joining("", "<select " + attributes + ">", "</select>"));
    }
}
