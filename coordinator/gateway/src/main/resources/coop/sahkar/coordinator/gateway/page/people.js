// The operators' list of accounts: its filters, and the selection for an action on many.

import { getJson } from "./api.js";
import { section, Table } from "./controls.js";
import {
  bidiIsolate,
  formatDate,
  formatMachineCount,
  formatNumber,
  formatRoundedCredits,
  formatTime,
  t,
} from "./i18n.js";
import { h, useState } from "./lib.js";
import {
  appliesTo,
  DURATIONS_SECONDS,
  durationOptions,
  PeopleAction,
  VERBS,
} from "./people-actions.js";
import { tierName } from "./policy.js";
import { useAction, useFetch } from "./requests.js";
import { Pagination } from "./tables.js";

/**
 * @typedef {object} Person
 * @property {string} id
 * @property {string} name
 * @property {"operator" | "member" | "guest" | "service"} role
 * @property {string} tier
 * @property {number} created_at
 * @property {number | null} active_at the start of a day, in UTC
 * @property {string | null} invitation
 * @property {string | null} suspension the reason
 * @property {string | null} public_name
 * @property {import("./profile.js").Application | null} application
 * @property {boolean} votes
 * @property {number} machines
 * @property {number} tokens_today
 * @property {number} reports
 * @property {boolean} locked_out
 * @property {string | null} network the id of the network from which a guest signed up
 * @property {number} earned_micros
 * @property {number} spent_micros
 */

/** The query of the list, and `within`, from which `since` follows. @typedef {Record<string, string>} Filter */

/**
 * @typedef {object} Picks
 * @property {{ filter: Filter, until: number, total: number } | null} all everyone who matched
 *     when the operator selected all
 * @property {Person[]} toggled the selected people or, with `all`, the exceptions
 */

const PAGE_SIZE = 25;
const POLL_MILLIS = 15_000;
const ROLES = /** @type {const} */ (["guest", "member", "operator", "service"]);
const STATES = /** @type {const} */ ([
  "active",
  "suspended",
  "locked_out",
  "applicant",
  "reported",
]);
const PERIODS_SECONDS = [600, ...DURATIONS_SECONDS];
const LINKED_FILTERS = ["search", "role", "state", "invitation", "network", "within"];

/** @type {Picks} */
const NOBODY = { all: null, toggled: [] };

/** @param {Filter} filter @returns {Filter} */
function withSince(filter) {
  const seconds = Number(filter.within);
  return { ...filter, since: seconds > 0 ? String(Math.floor(Date.now() / 1000) - seconds) : "" };
}

/** @param {Filter} filter @returns {Filter} */
function toQuery(filter) {
  return Object.fromEntries(
    Object.entries(filter).filter(([name, value]) => value && name !== "within"),
  );
}

/** The filter of the link that opened this page. */
function linkedFilter() {
  const link = new URLSearchParams(location.search);
  return withSince(Object.fromEntries(LINKED_FILTERS.map((name) => [name, link.get(name) ?? ""])));
}

/** @param {Person} person */
function renderName(person) {
  return [
    h("bdi", {}, person.name),
    " ",
    h("span", { class: "state" }, t(`roleName_${person.role}`)),
    person.locked_out && [" ", h("span", { class: "bad" }, t("peopleState_locked_out"))],
    person.suspension && [
      " ",
      h("span", { class: "bad" }, t("suspended")),
      h("small", { dir: "auto" }, person.suspension),
    ],
    person.application && [
      " ",
      h("span", { class: "good" }, t("applies")),
      h("small", { dir: "auto" }, person.application.text),
    ],
    person.public_name &&
      h("small", {}, t("publicNameOf", { name: bidiIsolate(person.public_name) })),
  ];
}

/** @param {Person} person @param {(filter: Filter) => void} show */
function renderOrigin({ created_at, invitation, network }, show) {
  /** @param {string} text @param {string} title @param {Filter} filter */
  const link = (text, title, filter) =>
    h(
      "small",
      {},
      h("button", { type: "button", class: "link", title, onClick: () => show(filter) }, text),
    );
  return [
    formatTime(created_at),
    invitation && link(invitation, t("peopleOfInvitation", { id: invitation }), { invitation }),
    network && link(network, t("sameNetwork"), { network }),
  ];
}

/** @param {Person} person */
function renderActivity({
  name,
  tokens_today,
  active_at,
  machines,
  reports,
  earned_micros,
  spent_micros,
}) {
  const day = active_at && formatDate(new Date(active_at * 1000).toISOString());
  /** @param {string} href @param {string} text */
  const link = (href, text) => h("small", {}, h("a", { href }, text));
  return [
    formatNumber(tokens_today),
    day ? h("small", {}, t("lastActive", { when: day })) : null,
    earned_micros + spent_micros > 0 &&
      h(
        "small",
        {},
        t("usedAndEarned", {
          used: formatRoundedCredits(spent_micros),
          earned: formatRoundedCredits(earned_micros),
        }),
      ),
    machines > 0 &&
      link(
        `operate?machines&${new URLSearchParams({ machine: name })}`,
        formatMachineCount(machines),
      ),
    reports > 0 && link("operate?moderation", t("reportCount", { count: reports })),
  ];
}

/** @param {{ filter: Filter, onChange: (changes: Filter) => void }} props */
function Filters({ filter, onChange }) {
  /** @param {string} name */
  const bind = (name) => ({
    value: filter[name] ?? "",
    onInput: (/** @type {any} */ event) => onChange({ [name]: event.target.value }),
  });
  /** @param {string} name @param {string} label @param {import("./lib.js").Children} options */
  const choice = (name, label, options) =>
    h(
      "label",
      {},
      label,
      h("select", bind(name), h("option", { value: "" }, t("peopleAny")), options),
    );
  /** @param {string} name @param {string} text */
  const chip = (name, text) =>
    filter[name] &&
    h(
      "p",
      { class: "muted" },
      text,
      " ",
      h("button", { type: "button", onClick: () => onChange({ [name]: "" }) }, t("peopleShowAll")),
    );
  return [
    h(
      "div",
      { class: "fields" },
      h("label", {}, t("peopleSearch"), h("input", { type: "search", ...bind("search") })),
      choice("within", t("peopleWithin"), durationOptions(PERIODS_SECONDS)),
      choice(
        "role",
        t("peopleRole"),
        ROLES.map((value) => h("option", { key: value, value }, t(`roleName_${value}`))),
      ),
      choice(
        "state",
        t("peopleState"),
        STATES.map((value) => h("option", { key: value, value }, t(`peopleState_${value}`))),
      ),
    ),
    chip("invitation", t("peopleOfInvitation", { id: filter.invitation })),
    chip("network", t("peopleOfNetwork", { id: filter.network })),
  ];
}

/**
 * @param {{ picks: Picks, total: number, onSelectAll: () => void, onClear: () => void,
 *     verbs: import("./people-actions.js").Verb[],
 *     shared: { tiers: string[], membersDecide: boolean, onDone: () => void } }} props
 */
function SelectionBar({ picks: { all, toggled }, total, onSelectAll, onClear, verbs, shared }) {
  const count = all ? all.total - toggled.length : toggled.length;
  const names = (/** @type {Person[]} */ people) => people.map((person) => person.name);
  const action = (/** @type {import("./people-actions.js").Verb} */ verb) => {
    const valid = names(toggled.filter((person) => appliesTo(verb, person)));
    const selection = all
      ? {
          filter: {
            ...toQuery(all.filter),
            until: String(all.until),
            except: names(toggled).join(),
          },
        }
      : { names: valid };
    return (
      (all || valid.length > 0) &&
      h(PeopleAction, { ...shared, key: verb, verb, selection, guests: true, many: true })
    );
  };
  return h(
    "div",
    { class: "selection row-actions" },
    h(
      "strong",
      { role: "status" },
      count > 0 && t("peopleSelected", { count }),
      all &&
        toggled.length > 0 &&
        ` ${t("peopleExcept", { names: bidiIsolate(names(toggled).join(", ")) })}`,
    ),
    !all &&
      total > 1 &&
      h("button", { type: "button", onClick: onSelectAll }, t("peopleSelectAll", { count: total })),
    count > 0 && verbs.map(action),
    (all || count > 0) && h("button", { type: "button", onClick: onClear }, t("peopleSelectNone")),
  );
}

/** @param {{ settings: import("./policy.js").Settings, membersDecide: boolean, onChanged: () => void }} props */
export function People({ settings, membersDecide, onChanged }) {
  const [filter, setFilter] = useState(linkedFilter);
  const [first, setFirst] = useState(0);
  const [picks, setPicks] = useState(NOBODY);
  const query = new URLSearchParams(toQuery(filter));
  const list = useFetch(`v1/people?count=${PAGE_SIZE}&first=${first}&${query}`, POLL_MILLIS);
  /** @type {Person[]} */
  const people = list.value?.data ?? [];
  const show = (/** @type {Filter} */ next, keepsPicks = false) => {
    setFilter(next);
    setFirst(0);
    setPicks(keepsPicks ? picks : NOBODY);
  };
  // A search keeps the selection, since it is how an operator finds the exceptions.
  const narrow = (/** @type {Filter} */ changes) =>
    show(
      "within" in changes ? withSince({ ...filter, ...changes }) : { ...filter, ...changes },
      "search" in changes && !picks.all?.filter.search,
    );
  // Those who sign up after this click were not seen, so they are not selected.
  const selectAll = async () => {
    const { total, data } = await getJson(`v1/people?count=1&${query}`);
    setPicks({ all: { filter, total, until: data[0]?.created_at ?? 0 }, toggled: [] });
  };
  const action = useAction();
  const onDone = () => {
    list.reload();
    onChanged();
    setPicks(NOBODY);
  };
  const tiers = [
    ...new Set(Object.keys(settings).flatMap((name) => /^tiers\.([^.]+)\./.exec(name)?.[1] ?? [])),
  ];
  const shared = { tiers, membersDecide, onDone };
  const verbs = VERBS.filter((verb) => verb !== "admit" || !membersDecide);
  const row = (/** @type {Person} */ person) => {
    const others = picks.toggled.filter(({ id }) => id !== person.id);
    const toggled = others.length < picks.toggled.length;
    const isNewer = picks.all !== null && person.created_at > picks.all.until;
    const tick = h("input", {
      type: "checkbox",
      "aria-label": t("peopleSelect", { name: bidiIsolate(person.name) }),
      checked: picks.all ? !toggled && !isNewer : toggled,
      disabled: isNewer,
      onChange: () => setPicks({ ...picks, toggled: toggled ? others : [...others, person] }),
    });
    const own = {
      ...shared,
      selection: { names: [person.name] },
      guests: person.role === "guest",
      tier: person.tier,
    };
    const actions = verbs
      .filter((verb) => appliesTo(verb, person))
      .map((verb) => h(PeopleAction, { ...own, key: verb, verb }));
    return {
      key: person.id,
      cells: [
        [tick, " ", renderName(person)],
        tierName(person.tier),
        renderOrigin(person, show),
        renderActivity(person),
        h("div", { class: "row-actions" }, actions),
      ],
    };
  };
  return section(
    "people",
    t("section_people"),
    h(Filters, { filter, onChange: narrow }),
    h(SelectionBar, {
      picks,
      total: list.value?.total ?? 0,
      onSelectAll: () => action.run(selectAll),
      onClear: () => setPicks(NOBODY),
      verbs,
      shared,
    }),
    action.error,
    list.error,
    list.value?.total === 0 && h("p", { class: "muted" }, t("peopleNone")),
    h(Table, {
      name: "people",
      titles: [t("account"), t("tier"), t("since"), t("usage_tokens_today"), ""],
      rows: people.map(row),
    }),
    list.value &&
      h(Pagination, { page: { ...list.value, first }, pageSize: PAGE_SIZE, onNavigate: setFirst }),
  );
}
