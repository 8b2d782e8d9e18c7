// The page that shows the current state of the pool.

import { AboutPool, AtAGlance, explanationFor } from "./about.js";
import { Absences, formatMemory } from "./capacity.js";
import { Chart } from "./chart.js";
import { Legend, ToggleGroup } from "./controls.js";
import {
  bidiIsolate,
  formatBytes,
  formatLayers,
  formatMachineCount,
  formatPercent,
  formatTime,
  t,
} from "./i18n.js";
import { ModelLayout } from "./layout.js";
import { h, useState } from "./lib.js";
import { Machines } from "./machines.js";

/**
 * A range of layers, [first, end), that are all held by the same number of machines.
 * @typedef {[first: number, end: number, replicas: number]} LayerRange
 */

/**
 * @typedef {object} Model
 * @property {string} id
 * @property {string} name
 * @property {boolean} ready
 * @property {"ready" | "loading" | "on_demand" | "unavailable"} state
 * @property {number} load_percent
 * @property {boolean} first_load whether it has never run
 * @property {boolean} outage whether its unserved layers are a fault, unlike during a swap
 * @property {boolean} pinned
 * @property {boolean} vision
 * @property {boolean} needs_anyone whether members' machines alone cannot serve it
 * @property {boolean} name_is_taken whether its name refers to another model
 * @property {number} needed_bytes
 * @property {number} file_bytes
 * @property {number} context_length
 * @property {number} wanted_context
 * @property {number} context_missing_bytes the memory missing for the wanted context
 * @property {Move | null} move the change of its placement that is under way
 * @property {import("./layout.js").Layout | null} layout null unless every layer is served
 * @property {string} file_problem what has happened to a file that is served in place
 * @property {number} block_count
 * @property {LayerRange[]} holders
 * @property {[number, number][]} checked the served layers that a witness has confirmed
 * @property {[number, number][]} unchecked the other served layers
 * @property {string} explanation
 * @property {number} withdrawn_at
 */

/**
 * @typedef {object} Pool
 * @property {number} coordinators
 * @property {boolean} led whether the coordinators have a leader
 * @property {boolean} certificates
 * @property {boolean} home
 * @property {number} running
 * @property {number} waiting
 * @property {{ known: number, present: number, failing: number, unreachable: number,
 *     relayed: number, excluded: number, quarantined: number, disputed: number,
 *     suspended: number, away: number, lent_bytes: number }} machines
 * @property {Model[]} models
 * @property {import("./capacity.js").AbsentMachine[]} absent
 * @property {Record<string, number> | null} owners their numbers of machines; null for visitors
 * @property {{ at: number, what: import("./i18n.js").TextKey, names: string[], count: number }[]} events
 * @property {[number, number, number][]} hour
 * @property {[number, number, number][]} day
 */

const MAX_RANGES_LISTED = 3;

/**
 * Lists layer ranges; empty if there are none.
 * @param {[number, number, ...number[]][]} ranges
 */
function describeRanges(ranges) {
  const listed = ranges
    .slice(0, MAX_RANGES_LISTED)
    .map(([first, end]) => formatLayers(first, end))
    .join(", ");
  return ranges.length > MAX_RANGES_LISTED ? t("andOthers", { layers: listed }) : listed;
}

/**
 * Reports which layers are missing or have only one replica, or that all are replicated.
 * @param {Model} model
 */
export function replicationMessages(model) {
  const missing = describeRanges(model.holders.filter((range) => range[2] === 0));
  const unreplicated = describeRanges(model.holders.filter((range) => range[2] === 1));
  const minReplicas = Math.min(...model.holders.map((range) => range[2]));
  return [
    missing && t("missingLayers", { layers: missing }),
    unreplicated && t("singleReplica", { layers: unreplicated }),
    minReplicas > 1 && t("replicated", { count: minReplicas }),
  ].filter((message) => message !== "" && message !== false);
}

/**
 * Reports which served layers another machine has recomputed, and which never.
 * @param {Model} model
 */
function checkMessages(model) {
  const checked = describeRanges(model.checked);
  const unchecked = describeRanges(model.unchecked);
  return [
    checked && t("checkedLayers", { layers: checked }),
    unchecked && t("uncheckedLayers", { layers: unchecked }),
  ].filter((message) => message !== "");
}

/** @param {{ model: Model }} props */
function ReplicationBar({ model }) {
  return h(
    "ol",
    { class: "replication-bar" },
    model.holders.map(([first, end, replicas]) => {
      const label = t("layerReplicas", {
        layers: formatLayers(first, end),
        count: formatMachineCount(replicas),
      });
      return h(
        "li",
        {
          key: first,
          class: `replicas${Math.min(replicas, 3)}`,
          style: { flexGrow: end - first, "--layers": end - first },
          title: label,
        },
        h("span", { class: "visually-hidden" }, label),
        h("span", { "aria-hidden": "true" }, replicas),
      );
    }),
  );
}

/**
 * A model's name and state. A model whose name refers to another shows its short id.
 * @param {{ model: Model }} props
 */
export function ModelTitle({ model }) {
  const state = model.first_load && model.state === "unavailable" ? "never_ran" : model.state;
  const style = state === "ready" ? "good" : state === "unavailable" ? "bad" : "state";
  return [
    h("bdi", {}, model.name_is_taken ? model.id.slice(0, model.name.length + 13) : model.name),
    " ",
    h(
      "span",
      { class: style },
      t(`model_${state}`, { percent: formatPercent(model.load_percent, 100) }),
    ),
    model.vision && [" ", h("span", { class: "state" }, t("reads_images"))],
    model.needs_anyone && [" ", h("span", { class: "state" }, t("needsAnyone"))],
    model.pinned && [" ", h("span", { class: "state" }, t("pinned"))],
  ];
}

/** @param {Model} model */
export function describeReducedContext(model) {
  return t("contextReduced", {
    count: model.context_length,
    wanted: model.wanted_context,
    size: formatMemory(model.context_missing_bytes),
  });
}

/**
 * @typedef {object} Move
 * @property {"service" | "context" | "speed" | "layout" | "spares" | "unload"} goal
 * @property {"downloading" | "loading" | "responses" | "cached_chats" | "absent_worker" | "other_model" | "refused"} state
 * @property {number} max_wait_seconds 0 while a download or a load makes progress
 */

/** @param {Move} move */
function describeMove(move) {
  return t(move.max_wait_seconds > 0 ? "moveWaits" : "moveRuns", {
    goal: t(`move_${move.goal}`),
    state: t(`move_${move.state}`),
    minutes: Math.ceil(move.max_wait_seconds / 60),
  });
}

/** @param {{ model: Model, home: boolean }} props */
function Layers({ model, home }) {
  const explanation =
    model.explanation && h("p", { class: "muted", lang: "en" }, model.explanation);
  // A home pool reports only failed checks.
  const checks = home ? [] : checkMessages(model);
  if (model.layout) {
    return [
      h(ModelLayout, { layout: model.layout }),
      checks.map((message) => h("p", { key: message }, message)),
      explanation,
    ];
  }
  if (!model.ready && !model.outage) {
    return explanation;
  }
  return [
    h(ReplicationBar, { model }),
    h(
      "div",
      { class: "x-axis", "aria-hidden": "true" },
      h("span", {}, t("layer", { first: 0 })),
      h("span", {}, t("layer", { first: model.block_count - 1 })),
    ),
    h(Legend, {
      entries: /** @type {const} */ (["replicas0", "replicas1", "replicas2", "replicas3"]).map(
        (level) => [level, t(level)],
      ),
    }),
    [...replicationMessages(model), ...checks].map((message) => h("p", { key: message }, message)),
    explanation,
  ];
}

/** @param {{ model: Model, pool: Pool }} props */
function ModelCard({ model, pool }) {
  return h(
    "li",
    { class: "card" },
    h("h3", {}, h(ModelTitle, { model })),
    h(
      "p",
      { class: "muted" },
      t("modelFacts", {
        layers: model.block_count,
        size: formatBytes(model.file_bytes),
        context: model.context_length,
      }),
    ),
    model.state === "on_demand"
      ? h("p", {}, t("loadsOnRequest", { size: formatMemory(model.needed_bytes) }))
      : h(Layers, { model, home: pool.home }),
    model.file_problem && h("p", { class: "caution", lang: "en" }, model.file_problem),
    model.context_missing_bytes > 0 && h("p", {}, describeReducedContext(model)),
    model.move && h("p", {}, describeMove(model.move)),
    model.state === "unavailable" && h(Absences, { machines: pool.absent }),
    model.withdrawn_at > 0 &&
      h("p", { class: "error" }, t("withdrawn", { when: formatTime(model.withdrawn_at) })),
  );
}

/** @param {Pool} pool */
function describeCoordinators(pool) {
  if (pool.home) {
    return t("homeCoordinator");
  }
  if (!pool.led) {
    return t("leaderless");
  }
  return pool.coordinators < 2
    ? t("oneCoordinator")
    : t("coordinators", {
        count: pool.coordinators,
        quorum: Math.floor(pool.coordinators / 2) + 1,
      });
}

/** @param {{ pool: Pool }} props */
function Events({ pool }) {
  return h(
    "section",
    { "aria-labelledby": "events" },
    h("h2", { id: "events" }, t("events")),
    pool.events.length === 0
      ? h("p", { class: "muted" }, t("noEvents"))
      : h(
          "ol",
          { class: "events", tabIndex: 0, "aria-labelledby": "events" },
          pool.events.map((event, index) => {
            const machineNames = event.names.length
              ? event.names.map(bidiIsolate).join(", ")
              : formatMachineCount(event.count);
            return h(
              "li",
              { key: pool.events.length - index },
              h("time", {}, formatTime(event.at)),
              h("span", {}, t(event.what, { who: machineNames })),
            );
          }),
        ),
  );
}

/**
 * @param {{ about: import("./about.js").About | null,
 *     account: import("./governance.js").Account | null, pool: Pool | null }} props
 */
export function PoolPage({ about, account, pool }) {
  const [period, setPeriod] = useState(/** @type {"hour" | "day"} */ ("hour"));
  if (pool === null) {
    return h("main", { id: "content", class: "page" });
  }
  return h(
    "main",
    { id: "content", class: "page" },
    h("h1", {}, t("pool")),
    h(AboutPool, { about }),
    h(AtAGlance, { pool }),
    h("p", { class: "muted" }, describeCoordinators(pool)),
    h("h2", {}, t("models")),
    pool.models.length === 0 && h("p", {}, t("noModels"), " ", t("noModelsYet")),
    h(
      "ul",
      { class: "cards" },
      pool.models.map((model) =>
        h(ModelCard, {
          model: { ...model, explanation: explanationFor(model.explanation, account) },
          pool,
          key: model.id,
        }),
      ),
    ),
    h(Machines, { pool, revision: 0 }),
    h(
      "div",
      { class: "two-columns" },
      h(
        "section",
        { "aria-labelledby": "activity" },
        h("h2", { id: "activity" }, t("activity")),
        h(ToggleGroup, {
          label: t("period"),
          options: { hour: t("hour"), day: t("day") },
          selected: period,
          onSelect: setPeriod,
        }),
        h(Chart, { buckets: pool[period], unit: period === "hour" ? "minute" : "hour" }),
      ),
      h(Events, { pool }),
    ),
  );
}
