// The pool's machines, paginated because there may be ten thousand.

import { describeAbsence } from "./capacity.js";
import { SearchField } from "./controls.js";
import {
  bidiIsolate,
  formatBytes,
  formatLayers,
  formatNumber,
  formatPercent,
  formatTime,
  t,
} from "./i18n.js";
import { h, useState } from "./lib.js";
import { useFetch } from "./requests.js";
import { renderMachineName } from "./ring.js";
import { Pagination } from "./tables.js";

const PAGE_SIZE = 25;
const POLL_MILLIS = 10_000;

/**
 * A shard: a range of a model's layers on one machine.
 * @typedef {object} Shard
 * @property {string} model
 * @property {[number, number]} blocks
 * @property {string} state
 * @property {number} bytes_done
 * @property {number} bytes_total
 */

/**
 * @typedef {object} Link
 * @property {string} to
 * @property {string} name
 * @property {"direct" | "relayed" | "lan" | "public" | "dial_back" | "hole_punch" | "port_mapping"} kind
 * @property {number} one_way_micros
 */

/**
 * @typedef {object} Machine
 * @property {string} machine its id
 * @property {string} name with its owner
 * @property {boolean} paused
 * @property {number} resumes_at
 * @property {"serving" | "preparing" | "failing" | "unreachable" | "spare" | "waiting" | "leaving" | "excluded" | "suspended" | "away"} doing
 * @property {string} [excluded_with] the machine of its account whose exclusion it shares
 * @property {number} since
 * @property {number} memory_bytes
 * @property {number} card_bytes the part of `memory_bytes` that is GPU memory
 * @property {number} threads
 * @property {string} library
 * @property {number} weight_bytes_per_second
 * @property {number} load_percent
 * @property {boolean} relayed whether other machines reach it through a coordinator
 * @property {Link[]} links to its possible neighbours in a route
 * @property {Shard[]} parts
 * @property {Engine[]} [engines] present if it lends an external engine instead of memory
 */

/**
 * A model that an external engine serves.
 * @typedef {{ model: string, product: string, own_weights: boolean, slots: number }} Engine
 */

/** @param {Machine} machine */
function statusText(machine) {
  if (machine.doing === "away") {
    return describeAbsence(machine);
  }
  if (machine.excluded_with) {
    return t("excludedWith", { name: bidiIsolate(machine.excluded_with) });
  }
  const downloading = machine.parts.filter((part) => part.state === "fetching");
  const done = downloading.reduce((sum, part) => sum + part.bytes_done, 0);
  const total = downloading.reduce((sum, part) => sum + part.bytes_total, 0);
  return t(`status_${machine.doing}`, { percent: formatPercent(done, total) });
}

/** How other machines reach this one, and how it reaches its neighbours. @param {Machine} machine */
function renderLink(machine) {
  if (machine.doing === "away" || machine.doing === "unreachable") {
    return "–";
  }
  const reach = machine.relayed
    ? h("span", { class: "relayed" }, t("linkRelayed"))
    : t("linkDirect");
  if (machine.links.length === 0) {
    return reach;
  }
  return h(
    "details",
    { class: "links" },
    h("summary", null, reach),
    machine.links.map((link) =>
      h(
        "div",
        { key: link.to },
        t("linkTo", {
          to: bidiIsolate(link.name),
          kind: t(`linkKind_${link.kind}`),
          millis: Math.ceil(link.one_way_micros / 1000),
        }),
      ),
    ),
  );
}

/** @param {Machine} machine */
function renderResources(machine) {
  if (machine.engines) {
    return [
      t("externalEngine"),
      machine.engines.map(({ model, product, own_weights, slots }) =>
        h(
          "small",
          { key: model },
          t(own_weights ? "engineOwnCopy" : "enginePublished", { product, slots }),
        ),
      ),
    ];
  }
  return [
    formatBytes(machine.memory_bytes),
    machine.card_bytes > 0 &&
      h("small", {}, t("gpuMemory", { size: formatBytes(machine.card_bytes) })),
    h(
      "small",
      {},
      t("threads", { count: machine.threads }),
      machine.weight_bytes_per_second > 0 &&
        `, ${t("perSecond", { size: formatBytes(machine.weight_bytes_per_second) })}`,
    ),
    machine.library && h("small", {}, h("bdi", {}, machine.library)),
  ];
}

/**
 * @param {{ machine: Machine, renderActions?: (machine: Machine) => import("./lib.js").Children }} props
 */
function MachineRow({ machine, renderActions }) {
  return h(
    "tr",
    { class: machine.doing },
    h(
      "th",
      { scope: "row" },
      h("span", { title: machine.machine }, renderMachineName(machine.name)),
    ),
    h(
      "td",
      { "data-label": t("status") },
      statusText(machine),
      machine.parts.map((part) =>
        h(
          "small",
          { key: part.model + part.blocks[0] },
          h("bdi", {}, part.model.split("@")[0]),
          ", ",
          formatLayers(part.blocks[0], part.blocks[1]),
        ),
      ),
    ),
    h("td", { "data-label": t("resources") }, ...renderResources(machine)),
    h("td", { "data-label": t("link") }, renderLink(machine)),
    h(
      "td",
      { "data-label": t("load") },
      h("meter", {
        min: 0,
        max: 100,
        value: machine.load_percent,
        "aria-label": t("load"),
      }),
      " ",
      formatNumber(machine.load_percent / 100, { style: "percent" }),
    ),
    h("td", { "data-label": t("since") }, machine.since ? formatTime(machine.since) : ""),
    renderActions && h("td", {}, renderActions(machine)),
  );
}

/** The problem states that at least one machine is in. @param {import("./pool.js").Pool} pool */
function problemStates({ machines }) {
  const { failing, unreachable, relayed, excluded, suspended, away } = machines;
  const counts = { failing, unreachable, relayed, excluded, suspended, away };
  return /** @type {(keyof typeof counts)[]} */ (Object.keys(counts)).filter(
    (state) => counts[state] > 0,
  );
}

/**
 * @param {{ pool: import("./pool.js").Pool, revision: number,
 *     renderActions?: (machine: Machine) => import("./lib.js").Children }} props a change of
 *     `revision` reloads the list
 */
export function Machines({ pool, revision, renderActions }) {
  const [first, setFirst] = useState(0);
  const [filter, setFilter] = useState(() => {
    const link = new URLSearchParams(location.search);
    return { name: link.get("machine") ?? "", state: link.get("doing") ?? "" };
  });
  const states = problemStates(pool);
  const selectedState = states.find((state) => state === filter.state);
  const search = selectedState ?? filter.name;
  const applyFilter = (/** @type {Partial<typeof filter>} */ newFilter) => {
    setFilter({ name: "", state: "", ...newFilter });
    setFirst(0);
  };
  const query = new URLSearchParams({ first: String(first), count: String(PAGE_SIZE), search });
  /** @type {{ total: number, first: number, data: Machine[] } | null} */
  const page = useFetch(`v1/pool/machines?${query}`, POLL_MILLIS, revision).value;
  if (page === null) {
    return null;
  }
  return h(
    "section",
    { "aria-labelledby": "machines" },
    h("h2", { id: "machines" }, t("machinesTitle")),
    h(SearchField, {
      label: t("search"),
      value: filter.name,
      onInput: (name) => applyFilter({ name }),
    }),
    h(
      "div",
      { class: "toggle-group" },
      states.map((state) =>
        h(
          "button",
          {
            type: "button",
            key: state,
            "aria-pressed": state === selectedState,
            onClick: () => applyFilter({ state: state === selectedState ? "" : state }),
          },
          t(`only_${state}`),
        ),
      ),
    ),
    page.data.length === 0
      ? h("p", {}, search ? t("noMachineFound") : t("noMachines"))
      : h(
          "table",
          { class: "machines" },
          h(
            "thead",
            {},
            h(
              "tr",
              {},
              [t("machine"), t("status"), t("resources"), t("link"), t("load"), t("since")].map(
                (title) => h("th", { scope: "col", key: title }, title),
              ),
              renderActions && h("td", {}),
            ),
          ),
          h(
            "tbody",
            {},
            page.data.map((machine) =>
              h(MachineRow, { machine, renderActions, key: machine.machine }),
            ),
          ),
        ),
    pool.machines.relayed > 0 && h("p", { class: "muted" }, t("relayedExplanation")),
    h(Pagination, { page, pageSize: PAGE_SIZE, onNavigate: setFirst }),
  );
}
