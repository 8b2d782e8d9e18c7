// What the pool can run: how models would fit, and why one is down.

import { getJson } from "./api.js";
import { section, Table } from "./controls.js";
import {
  bidiIsolate,
  formatBytes,
  formatDuration,
  formatMachineCount,
  formatNumber,
  formatTime,
  t,
} from "./i18n.js";
import { h, useState } from "./lib.js";
import { useAction, useFetch } from "./requests.js";

/**
 * @typedef {object} Fit
 * @property {string} name
 * @property {string} reference
 * @property {number} file_bytes
 * @property {string} licence
 * @property {number} wanted_context
 * @property {number} planned_context
 * @property {boolean} fits
 * @property {number} needed_bytes
 * @property {number} missing_bytes
 * @property {number} context_missing_bytes
 * @property {boolean} memory_suffices
 * @property {string} shortfall
 * @property {number} added_donors
 * @property {number} first_turn_tokens
 * @property {number} first_turn_seconds
 * @property {number} download_seconds
 * @property {boolean} has_spare
 * @property {number} estimated_tokens_per_second
 * @property {string} draft_model
 * @property {number} added_draft_bytes
 * @property {string} added_draft_licence
 * @property {number} hours_per_week
 */

/** @typedef {{ name: string, memory_bytes: number, paused: boolean, resumes_at: number }} AbsentMachine */

const POLL_MILLIS = 30_000;
const GIB = 2 ** 30;
const MACHINE_GIGABYTES = [8, 16, 32];

/** @param {Fit} fit */
function verdict(fit) {
  if (fit.fits) {
    return h("span", { class: "good" }, t(fit.has_spare ? "fitsWithSpare" : "fits"));
  }
  const size = formatMemory(fit.missing_bytes);
  return fit.memory_suffices
    ? h("span", { lang: "en" }, fit.shortfall)
    : h("span", { class: "state" }, t("needsMore", { size }));
}

/** @param {Fit} fit */
function memory(fit) {
  const wanted = { count: fit.wanted_context, size: formatMemory(fit.needed_bytes) };
  return [
    h("small", {}, t("takesMemory", wanted)),
    fit.context_missing_bytes > 0 &&
      h(
        "small",
        {},
        t("contextReduced", {
          count: fit.planned_context,
          wanted: fit.wanted_context,
          size: formatMemory(fit.context_missing_bytes),
        }),
      ),
  ];
}

/** Rounds to whole seconds, minutes or hours. @param {number} seconds */
function formatEstimate(seconds) {
  const unit = [3600, 60].find((length) => seconds >= 2 * length) ?? 1;
  return formatDuration(Math.round(seconds / unit) * unit * 1000);
}

/** @param {Fit} fit */
function addedDraftModel(fit) {
  const details = `${formatBytes(fit.added_draft_bytes)}, ${bidiIsolate(fit.added_draft_licence)}`;
  return [
    h("small", {}, t("addsDraftModel")),
    h("small", {}, h("bdi", {}, fit.draft_model)),
    h("small", {}, details),
  ];
}

/** @param {Fit} fit */
function speed(fit) {
  if (fit.first_turn_tokens === 0) {
    return "–";
  }
  const firstTurn = { time: formatEstimate(fit.first_turn_seconds), count: fit.first_turn_tokens };
  return [
    t("aboutTokensPerSecond", {
      speed: formatNumber(fit.estimated_tokens_per_second, { maximumSignificantDigits: 2 }),
    }),
    h("small", {}, t("firstTurn", firstTurn)),
    h("small", {}, t("downloadTime", { time: formatEstimate(fit.download_seconds) })),
    fit.added_donors > 0 &&
      h("small", {}, t("withAddedMachines", { count: formatMachineCount(fit.added_donors) })),
    ...(fit.added_draft_bytes > 0 ? addedDraftModel(fit) : []),
  ];
}

/**
 * Rounds up, as the coordinator's own messages do.
 * @param {number} bytes
 */
export function formatMemory(bytes) {
  const step = 1024 ** Math.floor(Math.log2(Math.max(1, bytes)) / 10) / 10;
  return formatBytes(Math.ceil(bytes / step) * step);
}

/** @param {{ fits: Fit[], onChoose?: (reference: string) => void }} props */
function FitTable({ fits, onChoose }) {
  const row = (/** @type {Fit} */ fit) => ({
    key: fit.reference,
    cells: [
      [h("bdi", {}, fit.name), h("small", {}, h("bdi", {}, fit.licence || t("noLicence")))],
      [verdict(fit), memory(fit)],
      formatBytes(fit.file_bytes),
      speed(fit),
      t("countOf", { count: fit.hours_per_week, total: 168 }),
      ...(onChoose
        ? [
            h(
              "button",
              {
                type: "button",
                "aria-label": `${t("choose")}: ${fit.name}`,
                onClick: () => onChoose(fit.reference),
              },
              t("choose"),
            ),
          ]
        : []),
    ],
  });
  const titles = [t("model"), t("fit"), t("size"), t("estimatedSpeed"), t("hoursPerWeek")];
  return h(Table, {
    name: "fits",
    titles: onChoose ? [...titles, ""] : titles,
    rows: fits.map(row),
  });
}

/** @param {string} reference */
function fitPath(reference) {
  return `v1/fit?${new URLSearchParams({ model: reference })}`;
}

/**
 * How one model would fit; nothing if the coordinator cannot tell.
 * @param {{ reference: string }} props
 */
export function ModelFit({ reference }) {
  const fit = useFetch(fitPath(reference)).value;
  return fit && h(FitTable, { fits: [fit] });
}

/**
 * Well-known models, and a form for checking any other.
 * @param {{ onChoose: (reference: string) => void }} props
 */
export function WhatFits({ onChoose }) {
  const list = useFetch("v1/pool/capacity", POLL_MILLIS).value;
  const action = useAction();
  const [checked, setChecked] = useState(/** @type {Fit[]} */ ([]));
  const check = (/** @type {any} */ event) => {
    event.preventDefault();
    const reference = event.target.elements.candidate.value;
    action.run(async () => setChecked([await getJson(fitPath(reference))]));
  };
  /** @type {Fit[]} */
  const known = list?.data ?? [];
  return [
    h("h3", {}, t("whatFits")),

    h(
      "form",
      { class: "fields", onSubmit: check },
      h(
        "label",
        {},
        t("anotherModel"),
        h("input", { name: "candidate", required: true, spellcheck: false, autocapitalize: "off" }),
      ),
      h("button", { disabled: action.busy }, t("checkFit")),
    ),
    action.error,
    list && h("p", {}, t("whatFitsIntro", { size: formatBytes(list.lent_bytes) })),
    h(FitTable, {
      fits: [...checked, ...known.filter((fit) => fit.reference !== checked[0]?.reference)],
      onChoose,
    }),
  ];
}

/** The pool's own models that lack memory, the most urgent first. */
export function ModelsInNeed() {
  /** @type {Fit[]} */
  const down = useFetch("v1/pool/capacity").value?.unavailable ?? [];
  /** @type {{ name: string, ready: boolean, name_is_taken: boolean, context_missing_bytes: number, holders: number[][] }[]} */
  const models = useFetch("v1/pool").value?.models ?? [];
  const running = models.filter((model) => model.ready && !model.name_is_taken);
  const values = (/** @type {string} */ name, bytes = 0) => ({
    model: bidiIsolate(name),
    size: formatMemory(bytes),
  });
  const needs = [
    ...down
      .filter((fit) => fit.missing_bytes > 0)
      .map((fit) => t("needsToRun", values(fit.name, fit.missing_bytes))),
    ...running
      .filter((model) => model.context_missing_bytes > 0)
      .map((model) => t("needsForContext", values(model.name, model.context_missing_bytes))),
    ...running
      .filter((model) => model.holders.some(([, , holders]) => holders === 1))
      .map((model) => t("needsSpare", values(model.name))),
  ];
  return (
    needs.length > 0 &&
    section(
      "in-need",
      t("modelsInNeed"),
      h(
        "ul",
        {},
        needs.map((need) => h("li", { key: need }, need)),
      ),
    )
  );
}

/** What one more machine would make possible. */
export function OneMoreMachine() {
  const list = useFetch("v1/pool/capacity").value;
  /** @type {Fit[]} */
  const fits = [...(list?.unavailable ?? []), ...(list?.data ?? [])];
  const gains = MACHINE_GIGABYTES.flatMap((gigabytes, index) => {
    const smaller = (MACHINE_GIGABYTES[index - 1] ?? 0) * GIB;
    const names = fits
      .filter((fit) => !fit.memory_suffices)
      .filter((fit) => fit.missing_bytes > smaller && fit.missing_bytes <= gigabytes * GIB)
      .map((fit) => bidiIsolate(fit.name));
    return names.length > 0
      ? [t("withOneMore", { size: formatBytes(gigabytes * GIB), models: names.join(", ") })]
      : [];
  });
  const unprotected = fits.findLast((fit) => fit.fits && !fit.has_spare);
  if (unprotected) {
    gains.push(t("withOneMoreSpare", { model: bidiIsolate(unprotected.name) }));
  }
  return (
    gains.length > 0 &&
    section(
      "one-more",
      t("oneMore"),
      h(
        "ul",
        {},
        gains.map((gain) => h("li", { key: gain }, gain)),
      ),
    )
  );
}

/** @param {{ paused: boolean, resumes_at: number }} machine */
export function describeAbsence({ paused, resumes_at }) {
  if (!paused) {
    return t("status_away");
  }
  return resumes_at > 0 ? t("pausedUntil", { when: formatTime(resumes_at + 30) }) : t("paused");
}

/**
 * The machines whose absence may explain an outage.
 * @param {{ machines: AbsentMachine[] }} props
 */
export function Absences({ machines }) {
  return machines.map((machine) =>
    h(
      "p",
      {},
      t("machineAbsent", {
        who: machine.name ? bidiIsolate(machine.name) : t("aMachine"),
        size: formatBytes(machine.memory_bytes),
        state: describeAbsence(machine),
      }),
    ),
  );
}
