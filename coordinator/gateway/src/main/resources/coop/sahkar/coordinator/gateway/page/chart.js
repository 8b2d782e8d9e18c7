// Bar charts over time.

import { Legend } from "./controls.js";
import { formatNumber, t } from "./i18n.js";
import { h } from "./lib.js";

const WIDTH = 600;
const HEIGHT = 110;

/** Rounds up to 2, 4, 6, 8 or 10 times a power of ten, so that the middle tick is round too. @param {number} value */
function axisMaximum(value) {
  const step = 2 * 10 ** Math.floor(Math.log10(Math.max(value, 10) - 1));
  return Math.ceil(Math.max(value, 10) / step) * step;
}

/**
 * @param {{ bars: { value: number, title: string, queued?: boolean }[],
 *     unit: "minute" | "hour" | "day", max?: number }} props the last bar is the present, and
 *     `unit` is the length of each
 */
export function Plot({ bars, unit, max = axisMaximum(Math.max(...bars.map((bar) => bar.value))) }) {
  const step = WIDTH / bars.length;
  const ago = (/** @type {number} */ count) =>
    count === 0 ? t("now") : t("ago", { time: formatNumber(count, { style: "unit", unit }) });
  const ticks = (/** @type {string} */ axis, /** @type {string[]} */ labels) =>
    h(
      "div",
      { class: axis, "aria-hidden": "true" },
      labels.map((label) => h("span", {}, label)),
    );
  return h(
    "div",
    { class: "plot" },
    ticks(
      "y-axis",
      [max, max / 2, 0].map((value) => formatNumber(value, { notation: "compact" })),
    ),
    h(
      "svg",
      { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", "aria-hidden": "true" },
      h("path", { d: `M0 0H${WIDTH}M0 ${HEIGHT / 2}H${WIDTH}` }),
      bars.map(({ value, title, queued }, index) => {
        const height = value === 0 && !queued ? 0 : Math.max(2, (value / max) * HEIGHT);
        return h(
          "rect",
          {
            key: index,
            class: queued ? "queued" : undefined,
            x: index * step + step * 0.12,
            width: step * 0.76,
            y: HEIGHT - height,
            height,
          },
          h("title", {}, `${ago(bars.length - 1 - index)}: ${title}`),
        );
      }),
    ),
    ticks("x-axis", [bars.length, bars.length / 2, 0].map(ago)),
  );
}

/**
 * The pool's generated tokens.
 * @param {{ buckets: [requests: number, tokens: number, waiting: number][],
 *     unit: "minute" | "hour" }} props `unit` is the length of a bucket
 */
export function Chart({ buckets, unit }) {
  const totals = {
    requests: buckets.reduce((sum, bucket) => sum + bucket[0], 0),
    tokens: buckets.reduce((sum, bucket) => sum + bucket[1], 0),
    waiting: Math.max(...buckets.map((bucket) => bucket[2]), 0),
  };
  const bars = buckets.map(([requests, tokens, waiting]) => ({
    value: tokens,
    title: t("usageSummary", { requests, tokens, waiting }),
    queued: waiting > 0,
  }));
  return h(
    "figure",
    { class: "chart" },
    h(Plot, { bars, unit }),
    h(Legend, {
      entries: [
        ["replicas3", t(`tokensPer_${unit}`)],
        ["replicas1", t("legendQueued")],
      ],
    }),
    h("figcaption", {}, t("usageSummary", totals)),
  );
}
