// Problems that need an operator, most urgent first: those derived from pool state, and those that
// the coordinators detect on their own machines.

import { Absences } from "./capacity.js";
import { Copyable } from "./controls.js";
import {
  bidiIsolate,
  formatBytes,
  formatDate,
  formatDuration,
  formatMachineCount,
  getLanguage,
  t,
  textForCode,
} from "./i18n.js";
import { h, useMemo } from "./lib.js";
import { describeReducedContext, replicationMessages } from "./pool.js";
import { useFetch } from "./requests.js";

/** @typedef {import("./pool.js").Pool} Pool */
/** @typedef {import("./i18n.js").TextKey} TextKey */
/** @typedef {[text: TextKey, href: string]} Link */

/** @type {Link} */
const LEND = ["remedyLend", "join"];
/** @type {Link} */
const HELP = ["remedyHelp", "help?page=guides/troubleshooting"];

const URGENCIES = /** @type {const} */ (["now", "soon", "later"]);
const REDUNDANCY = /^(single|ca_key|public_name)_/;
const POLL_MILLIS = 60_000;
const PEOPLE_POLL_MILLIS = 15_000;

const HOUR_SECONDS = 3_600;
const WEEK_HOURS = 7 * 24;

/** A surge is this many sign-ups in an hour, and this many times the week's hourly mean. */
const SURGE_SIGN_UPS = 20;
const SURGE_FACTOR = 5;

/** A smaller skew is harmless for tickets and certificates. */
const MAX_CLOCK_SKEW_SECONDS = 30;

/**
 * @typedef {object} Finding
 * @property {"now" | "soon" | "later"} urgency
 * @property {string} what a description of the problem
 * @property {string} [cause] the coordinator's explanation, in English
 * @property {Pool["absent"]} [absent] the machines whose absence may be the cause
 * @property {string} [mend] the remedy, usually a command
 * @property {Link} [link] the page on which to mend it
 * @property {"machine" | "pool"} [where] the scope; set only on the coordinator's English findings
 * @property {string[]} [coordinators] those that report it, if the pool has several
 * @property {string} [code] set only on findings from the coordinator
 * @property {Record<string, string | number>} [values] the values of the message's placeholders
 */

/**
 * Formats a finding's values for display. The suffix of a value's name gives its unit.
 * @param {Finding} finding
 */
function formatValues({ values = {} }) {
  return Object.fromEntries(
    Object.entries(values).map(([name, value]) => {
      if (typeof value === "string") {
        return [name, name === "day" ? formatDate(value) : bidiIsolate(value)];
      }
      if (name.endsWith("_bytes")) {
        return [name, formatBytes(value)];
      }
      const seconds = Math.round(value / 1000);
      return [name, name.endsWith("_millis") ? formatDuration(seconds * 1000) : value];
    }),
  );
}

/**
 * Translates a finding if there is a text for its code.
 * @param {Finding} finding
 * @returns {Finding}
 */
function localize(finding) {
  const values = formatValues(finding);
  const description = textForCode("finding", finding.code, values);
  const remedy = textForCode("remedy", finding.code, values) || finding.mend;
  return description ? { ...finding, what: description, mend: remedy, where: undefined } : finding;
}

/** @param {import("./pool.js").Model} model @param {Pool} pool @returns {Finding[]} */
function modelFindings(model, pool) {
  /** @type {Finding[]} */
  const findings = [];
  const minReplicas = Math.min(...model.holders.map((range) => range[2]));
  if (model.first_load && model.state === "unavailable") {
    findings.push({
      urgency: "later",
      what: `${model.name}: ${t("model_never_ran")}`,
      cause: model.explanation,
      mend: `sahkar models withdraw ${model.name_is_taken ? model.id : model.name}`,
      link: ["remedyModels", "operate?models"],
    });
  } else if (model.outage && minReplicas === 0) {
    findings.push({
      urgency: "now",
      what: `${model.name}: ${replicationMessages(model)[0]}`,
      cause: model.explanation.replace(/^No worker serves .*? \(\d+ in all\)\.\s*/, ""),
      absent: pool.absent,
      link: LEND,
    });
  } else if (minReplicas === 1 && !pool.home) {
    const what = `${model.name}: ${replicationMessages(model)[0]}`;
    findings.push({ urgency: "soon", what, link: LEND });
  }
  if (model.context_missing_bytes > 0 && !model.name_is_taken) {
    const what = `${model.name}: ${describeReducedContext(model)}`;
    findings.push({ urgency: "soon", what, link: LEND });
  }
  return findings;
}

/** The problems that are visible in pool state. @param {Pool} pool @returns {Finding[]} */
function poolFindings(pool) {
  const { failing, unreachable, excluded, quarantined, disputed, away } = pool.machines;
  const paused = pool.absent.filter((machine) => machine.paused).length;
  /** @type {Finding[]} */
  const findings = pool.led
    ? []
    : [{ urgency: "now", what: t("leaderless"), mend: "sahkar coordinator status" }];
  findings.push(...pool.models.flatMap((model) => modelFindings(model, pool)));
  /** @type {[count: number, Finding["urgency"], TextKey, doing: string, command?: string][]} */
  const machineProblems = [
    [failing, "soon", "machinesFailing", "failing"],
    [unreachable, "soon", "machinesUnreachable", "unreachable", "sahkar worker --advertise HOST"],
    [disputed, "now", "machinesDisputed", "", "sahkar workers"],
    [quarantined, "soon", "machinesQuarantined", "excluded"],
    [excluded - quarantined, "later", "machinesExcluded", "excluded"],
    [away - paused, "later", "machinesOffline", "away"],
  ];
  for (const [count, urgency, textKey, doing, mend] of machineProblems) {
    if (count > 0) {
      findings.push({
        urgency,
        what: t(textKey, { count: formatMachineCount(count) }),
        mend,
        link: ["remedyMachines", `operate?machines&doing=${doing}`],
      });
    }
  }
  return findings;
}

/**
 * The coordinator's findings about its own machine, plus any clock skew. Its findings about the
 * pool are dropped, because `poolFindings` reports them in the user's language. Those about
 * the coordinators' redundancy stay, since the page cannot derive them.
 * @param {{ now: number, data: Finding[] } | null} response
 * @returns {Finding[]}
 */
function machineFindings(response) {
  const skewSeconds = response ? Math.round(Math.abs(Date.now() / 1000 - response.now)) : 0;
  const findings = (response?.data ?? [])
    .filter((finding) => finding.where === "machine" || REDUNDANCY.test(finding.code ?? ""))
    .map(localize);
  return skewSeconds < MAX_CLOCK_SKEW_SECONDS
    ? findings
    : [
        ...findings,
        {
          urgency: "soon",
          what: t("clockSkew", { time: formatDuration(skewSeconds * 1000) }),
          mend: "timedatectl set-ntp true",
        },
      ];
}

/**
 * A surge of sign-ups, and applicants who wait.
 * @param {boolean} membersDecide
 * @returns {Finding[] | null} null until they are known
 */
function usePeopleFindings(membersDecide) {
  // The hour begins on a full minute, so that the paths do not change at every rendering.
  const since = Math.floor(Date.now() / 60_000) * 60 - HOUR_SECONDS;
  const useCount = (/** @type {string} */ filter) =>
    useFetch(`v1/people?count=0&role=guest&${filter}`, PEOPLE_POLL_MILLIS).value?.total;
  const hour = useCount(`since=${since}`);
  const week = useCount(`since=${since - WEEK_HOURS * HOUR_SECONDS}&until=${since - 1}`);
  const applicants = useCount("state=applicant");
  if ([hour, week, applicants].includes(undefined)) {
    return null;
  }
  /** @type {Finding[]} */
  const findings = [];
  if (hour >= Math.max(SURGE_SIGN_UPS, (SURGE_FACTOR * week) / WEEK_HOURS)) {
    findings.push({
      urgency: "now",
      what: t("signUpSurge", { count: hour }),
      link: ["showAccounts", `operate?people&role=guest&within=${HOUR_SECONDS}`],
    });
  }
  if (applicants > 0) {
    findings.push({
      urgency: "soon",
      what: t("applicantsWaiting", { count: applicants }),
      link: ["showAccounts", membersDecide ? "together?members" : "operate?people&state=applicant"],
    });
  }
  return findings;
}

/** @param {{ pool: Pool, membersDecide: boolean }} props */
export function Findings({ pool, membersDecide }) {
  const people = usePeopleFindings(membersDecide);
  const response = useFetch("v1/findings", POLL_MILLIS);
  const software = response.value?.software;
  const localFindings = useMemo(
    () => machineFindings(response.value),
    [response.value, getLanguage()],
  );
  const findings = [...poolFindings(pool), ...(people ?? []), ...localFindings].sort(
    (a, b) => URGENCIES.indexOf(a.urgency) - URGENCIES.indexOf(b.urgency),
  );
  return h(
    "section",
    { "aria-labelledby": "findings" },
    h("h2", { id: "findings" }, t("findings")),
    response.error,
    findings.length === 0 && response.value && people && h("p", {}, t("noFindings")),
    h(
      "ul",
      { class: "findings" },
      findings.map(({ urgency, what, cause, absent, mend, link = HELP, where, coordinators }) =>
        h(
          "li",
          { key: what },
          h("span", { class: urgency === "now" ? "bad" : "state" }, t(urgency)),
          h(
            "div",
            { lang: where && "en" },
            coordinators && `${bidiIsolate(coordinators.join(", "))}: `,
            what,
            cause && h("small", { lang: "en" }, cause),
            absent && h(Absences, { machines: absent }),
            mend && h("small", {}, `→ ${mend}`),
            h("small", {}, h("a", { href: link[1], lang: getLanguage() }, t(link[0]))),
          ),
        ),
      ),
    ),
    h("p", { class: "muted" }, t("findingsMore")),
    h(Copyable, { text: "sahkar doctor" }),
    software && h("p", { class: "muted" }, t("release", { version: bidiIsolate(software) })),
  );
}
