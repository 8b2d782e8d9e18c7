// What one of the user's machines has done in the last 30 days.

import { Plot } from "./chart.js";
import { Figures, ToggleGroup } from "./controls.js";
import { bidiIsolate, formatNumber, formatPercent, t } from "./i18n.js";
import { h, useState } from "./lib.js";

/** @typedef {{ tokens: number[], online_seconds: number[], availability: number }} History */

const DAY_HOURS = 24;

/** @param {number[]} values */
function sum(values) {
  return values.reduce((total, value) => total + value, 0);
}

/** @param {{ name: string, history: History, open: boolean }} props */
export function MachineHistory({ name, history, open }) {
  const hours = history.online_seconds.map((seconds) => seconds / 3600);
  const [chosen, choose] = useState("");
  // A spare may have generated nothing.
  const shown = chosen || (sum(history.tokens) > 0 ? "tokens" : "hours");
  const format = (/** @type {number} */ value) => formatNumber(value, { maximumFractionDigits: 1 });
  const bars = (shown === "tokens" ? history.tokens : hours).map((value) => ({
    value,
    title: format(value),
  }));
  return h(
    "details",
    { class: "machine-history", open },
    h("summary", {}, t("machineHistory", { name: bidiIsolate(name), days: hours.length })),
    h(Figures, {
      figures: [
        [t("tokensGenerated"), format(sum(history.tokens))],
        [t("hoursOnline"), format(sum(hours))],
        [t("availability"), formatPercent(history.availability, 1)],
      ],
    }),
    h(ToggleGroup, {
      label: t("historyChart"),
      options: { tokens: t("tokensPer_day"), hours: t("hoursPerDay") },
      selected: shown,
      onSelect: choose,
    }),
    h(
      "figure",
      { class: "chart" },
      h(Plot, { bars, unit: "day", max: shown === "hours" ? DAY_HOURS : undefined }),
    ),
  );
}
