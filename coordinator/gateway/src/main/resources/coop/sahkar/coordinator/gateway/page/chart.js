// A bar chart of generated tokens over time.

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
 * @param {{ buckets: [requests: number, tokens: number, waiting: number][],
 *     unit: "minute" | "hour" }} props `unit` is the length of a bucket
 */
export function Chart({ buckets, unit }) {
  const requests = buckets.reduce((sum, bucket) => sum + bucket[0], 0);
  const tokens = buckets.reduce((sum, bucket) => sum + bucket[1], 0);
  const waiting = Math.max(...buckets.map((bucket) => bucket[2]), 0);
  const maxTokens = axisMaximum(Math.max(...buckets.map((bucket) => bucket[1])));
  const step = WIDTH / buckets.length;
  const ago = (/** @type {number} */ count) =>
    count === 0 ? t("now") : t("ago", { time: formatNumber(count, { style: "unit", unit }) });
  const ticks = (/** @type {string} */ axis, /** @type {string[]} */ labels) =>
    h(
      "div",
      { class: axis, "aria-hidden": "true" },
      labels.map((label) => h("span", {}, label)),
    );
  return h(
    "figure",
    { class: "chart" },
    h(
      "div",
      { class: "plot" },
      ticks(
        "y-axis",
        [maxTokens, maxTokens / 2, 0].map((value) => formatNumber(value, { notation: "compact" })),
      ),
      h(
        "svg",
        { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", "aria-hidden": "true" },
        h("path", { d: `M0 0H${WIDTH}M0 ${HEIGHT / 2}H${WIDTH}` }),
        buckets.map(([bucketRequests, bucketTokens, queued], index) => {
          const height =
            bucketTokens + queued === 0 ? 0 : Math.max(2, (bucketTokens / maxTokens) * HEIGHT);
          const values = { requests: bucketRequests, tokens: bucketTokens, waiting: queued };
          return h(
            "rect",
            {
              key: index,
              class: queued > 0 ? "queued" : undefined,
              x: index * step + step * 0.12,
              width: step * 0.76,
              y: HEIGHT - height,
              height,
            },
            h("title", {}, `${ago(buckets.length - 1 - index)}: ${t("usageSummary", values)}`),
          );
        }),
      ),
      ticks("x-axis", [buckets.length, buckets.length / 2, 0].map(ago)),
    ),
    h(Legend, {
      entries: [
        ["replicas3", t(`tokensPer_${unit}`)],
        ["replicas1", t("legendQueued")],
      ],
    }),
    h("figcaption", {}, t("usageSummary", { requests, tokens, waiting })),
  );
}
