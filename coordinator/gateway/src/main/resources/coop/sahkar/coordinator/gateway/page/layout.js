// Draws a model as one segment per machine, and says what each machine adds.

import { bidiIsolate, formatLayers, formatNumber, getLanguage, t } from "./i18n.js";
import { h } from "./lib.js";

/** @typedef {{ machine: string, first: number, end: number, compute_micros: number }} Stage */

/**
 * @typedef {object} Layout
 * @property {"whole" | "memory" | "speed" | "requested"} reason
 * @property {Stage[]} stages the chain that a chat uses
 * @property {Stage[]} spares
 * @property {Stage[]} next the chain that will replace it
 * @property {string[]} essential the machines without which the model stops
 * @property {number} link_micros per token
 * @property {number} tokens_per_trip 0 if unknown
 * @property {"" | "off" | "missing" | "not_running" | "other_family"} draft_limit
 */

const COLOURS = 4;

/** @param {number} micros */
function formatMillis(micros) {
  return formatNumber(micros / 1000, {
    style: "unit",
    unit: "millisecond",
    maximumFractionDigits: 1,
  });
}

/** @param {string[]} names @param {"conjunction" | "disjunction"} type */
function formatNames(names, type) {
  return new Intl.ListFormat(getLanguage(), { type }).format([...new Set(names)].map(bidiIsolate));
}

/** @param {Layout} layout */
function describeLayout({ reason, stages, next, essential }) {
  return t(next.length > 0 ? "layout_moving" : `layout_${reason}`, {
    machines: formatNames(
      stages.map((stage) => stage.machine),
      "conjunction",
    ),
    needs:
      essential.length > 0
        ? t("layoutNeeds", { machines: formatNames(essential, "disjunction") })
        : t("layoutNeedsNone"),
  });
}

/** @param {Layout} layout */
function describeSpeed({ stages, link_micros: links }) {
  const compute = stages.reduce((sum, stage) => sum + stage.compute_micros, 0);
  return stages.every((stage) => stage.compute_micros > 0)
    ? t("layoutSpeed", {
        speed: formatNumber(1e6 / (compute + links), { maximumFractionDigits: 1 }),
        compute: formatMillis(compute),
        links: formatMillis(links),
      })
    : t("layoutUnmeasured");
}

/** @param {Layout} layout */
function describeDrafts({ tokens_per_trip: tokens, draft_limit: limit }) {
  return [
    tokens > 0 && t("layoutTrips", { tokens: formatNumber(tokens, { maximumFractionDigits: 1 }) }),
    limit && t(`draft_${limit}`),
  ].filter(Boolean);
}

/** @param {{ layout: Layout }} props */
export function ModelLayout({ layout }) {
  const { stages, next, spares } = layout;
  const machines = [
    ...new Set([...stages, ...next, ...spares].map((stage) => stage.machine)),
  ].sort();
  const segment = (/** @type {Stage} */ { machine, first, end, compute_micros }) =>
    h(
      "li",
      {
        key: `${machine} ${first} ${end}`,
        class: `machine${machines.indexOf(machine) % COLOURS}`,
        style: { flexGrow: end - first },
      },
      h("strong", {}, h("bdi", {}, machine)),
      h("span", {}, formatLayers(first, end)),
      compute_micros > 0 &&
        h("span", {}, t("layoutStageTime", { time: formatMillis(compute_micros) })),
    );
  return [
    h("ol", { class: "segments" }, stages.map(segment)),
    h("p", {}, describeLayout(layout)),
    h("p", { class: "muted" }, [describeSpeed(layout), ...describeDrafts(layout)].join(" ")),
    next.length > 0 && [
      h("h4", {}, t("layoutNext")),
      h("ol", { class: "segments outlined" }, next.map(segment)),
    ],
    spares.length > 0 && [
      h("h4", {}, t("layoutSpares")),
      h("ul", { class: "segments outlined" }, spares.map(segment)),
    ],
  ];
}
