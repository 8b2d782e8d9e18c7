// One line about what generated a response. It opens to the ring that each token travels around.

import { bidiIsolate, formatLayers, formatMachineCount, formatNumber, t } from "./i18n.js";
import { h } from "./lib.js";

/** @typedef {import("./chats.js").Message} Message */

const SIZE = 56;
const RADIUS = 21;
const MAX_STAGES_LISTED = 8;

/** @param {number} index @param {number} count */
function positionOnRing(index, count) {
  const angle = (2 * Math.PI * index) / count - Math.PI / 2;
  return { cx: SIZE / 2 + RADIUS * Math.cos(angle), cy: SIZE / 2 + RADIUS * Math.sin(angle) };
}

/**
 * Isolates a machine's name, so that it cannot change the direction of the text after it.
 * @param {string} name
 */
export function renderMachineName(name) {
  return h("bdi", { class: "machine" }, name);
}

/** @param {Message} message */
function renderSpeed({ tokens, millis }) {
  if (!tokens || !millis) {
    return null;
  }
  const rate = formatNumber((tokens * 1000) / millis, { maximumSignificantDigits: 2 });
  return h("p", { class: "speed" }, t("speed", { tokens, rate }));
}

/** @param {{ message: Message, streaming: boolean }} props */
export function Ring(props) {
  const { route = [], guests, model } = props.message;
  const machines = formatMachineCount(new Set(route.map((stage) => stage.machine)).size);
  const parts = [
    route.length > 0 && (guests ? t("routeWithGuest", { machines }) : machines),
    model && h("bdi", { class: "answered-by" }, model),
  ].filter(Boolean);
  return parts.length === 0
    ? null
    : h(
        "details",
        {
          class: "route",
          onToggle: (/** @type {any} */ { target }) =>
            target.open && target.scrollIntoView({ block: "nearest" }),
        },
        h("summary", {}, parts[0], parts[1] && [" · ", parts[1]]),
        h(Stages, props),
        renderSpeed(props.message),
      );
}

/** @param {{ message: Message, streaming: boolean }} props */
function Stages({ message, streaming }) {
  const route = message.route ?? [];
  if (route.length === 0) {
    return null;
  }
  const replacements = new Set(
    (message.lost ?? []).map((failover) => `${failover.heir} ${failover.first}`),
  );

  return h(
    "div",
    { class: streaming ? "ring live" : "ring" },
    h(
      "svg",
      { viewBox: `0 0 ${SIZE} ${SIZE}`, "aria-hidden": "true" },
      h("circle", { class: "track", cx: SIZE / 2, cy: SIZE / 2, r: RADIUS }),
      route.map((stage, index) =>
        h("circle", {
          key: stage.machine + stage.blocks[0],
          class: replacements.has(`${stage.machine} ${stage.blocks[0]}`)
            ? "stage replacement"
            : "stage",
          r: route.length > 12 ? 2.5 : 5,
          ...positionOnRing(index, route.length),
        }),
      ),
      streaming && h("g", { class: "token" }, h("circle", { r: 3, ...positionOnRing(0, 1) })),
    ),
    h(
      "div",
      {},

      message.guests !== undefined &&
        h("p", { class: "served-kind" }, t(message.guests ? "servedByGuests" : "servedByMembers")),
      message.ownWeights && h("p", { class: "served-kind" }, t("servedByOwnCopy")),
      h(
        "ul",
        { class: "stages" },
        route.slice(0, MAX_STAGES_LISTED).map((stage) =>
          h(
            "li",
            {
              key: stage.machine + stage.blocks[0],
              class: replacements.has(`${stage.machine} ${stage.blocks[0]}`)
                ? "replacement"
                : undefined,
            },
            renderMachineName(stage.machine),
            " ",
            h("small", {}, formatLayers(stage.blocks[0], stage.blocks[1])),
          ),
        ),
        route.length > MAX_STAGES_LISTED && h("li", {}, "…"),
      ),
      (message.lost ?? []).map((failover) =>
        h(
          "p",
          { class: "failover", key: failover.machine },
          t("failover", {
            machine: bidiIsolate(failover.machine),
            replacement: bidiIsolate(failover.heir),
          }),
        ),
      ),
    ),
  );
}
