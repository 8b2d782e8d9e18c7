// A bar chart of usage over time.

import { t } from "./i18n.js";
import { h } from "./lib.js";

const WIDTH = 600;
const HEIGHT = 110;

/** @param {{ buckets: [requests: number, tokens: number, waiting: number][] }} props */
export function Chart({ buckets }) {
  const requests = buckets.reduce((sum, bucket) => sum + bucket[0], 0);
  const tokens = buckets.reduce((sum, bucket) => sum + bucket[1], 0);
  const waiting = Math.max(...buckets.map((bucket) => bucket[2]), 0);
  const maxTokens = Math.max(...buckets.map((bucket) => bucket[1]), 1);
  const step = WIDTH / buckets.length;
  return h(
    "figure",
    { class: "chart" },
    tokens > 0 &&
      h(
        "svg",
        { viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", "aria-hidden": "true" },
        buckets.map((bucket, index) => {
          const height = bucket[1] === 0 ? 1 : Math.max(2, (bucket[1] / maxTokens) * HEIGHT);
          return h("rect", {
            key: index,
            class: bucket[2] > 0 ? "queued" : undefined,
            x: index * step + step * 0.12,
            width: step * 0.76,
            y: HEIGHT - height,
            height,
          });
        }),
      ),
    h("figcaption", {}, t("usageSummary", { requests, tokens, waiting })),
  );
}
