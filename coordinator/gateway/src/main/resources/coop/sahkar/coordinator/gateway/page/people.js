// The operators' list of accounts, and their actions on one account or all of an invitation.

import { sendJson, withReason } from "./api.js";
import { section, Table } from "./controls.js";
import {
  bidiIsolate,
  formatDate,
  formatDuration,
  formatMachineCount,
  formatNumber,
  formatTime,
  t,
} from "./i18n.js";
import { h, useState } from "./lib.js";
import { Pagination } from "./machines.js";
import { tierName } from "./policy.js";
import { ConfirmButton, useAction, useFetch } from "./requests.js";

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
 */

/** @typedef {{ names: string[] } | { invitation: string }} Selection */

const PAGE_SIZE = 25;
const POLL_MILLIS = 15_000;
const ROLES = /** @type {const} */ (["guest", "member", "operator", "service"]);
const DURATIONS_SECONDS = [3_600, 86_400, 7 * 86_400, 30 * 86_400];

/**
 * A choice of durations in seconds.
 * @param {string} name
 * @param {string} label
 * @param {string} [none] the text of a first choice, whose value is 0
 */
export function durationField(name, label, none) {
  return h(
    "label",
    {},
    label,
    h(
      "select",
      { name },
      none && h("option", { value: 0 }, none),
      DURATIONS_SECONDS.map((value) =>
        h("option", { key: value, value }, formatDuration(value * 1000)),
      ),
    ),
  );
}

/**
 * One action on the selected accounts, with its form.
 * @param {{ verb: "tier" | "suspend" | "reinstate" | "admit" | "delete", selection: Selection,
 *     guests: boolean, membersDecide: boolean, fields?: import("./lib.js").Children,
 *     onDone: () => void }} props `guests` says whether the accounts are guests'
 */
export function PeopleAction({ verb, selection, guests, membersDecide, fields, onDone }) {
  const action = useAction();
  const label = t(`people_${verb}`);
  const who = "names" in selection ? selection.names.join(", ") : selection.invitation;
  /** @param {string} reason @param {Record<string, string>} values */
  const onConfirm = (reason, { tier, block }) =>
    action.run(async () => {
      await sendJson("POST", withReason(`v1/people/${verb}`, reason), {
        ...selection,
        tier,

        block_seconds: Number(block) || undefined,
      });
      onDone();
    });
  return [
    h(ConfirmButton, {
      label,
      name: `${label}: ${bidiIsolate(who)}`,
      warning: verb === "tier" || verb === "reinstate" ? undefined : t(`people_${verb}_warning`),
      disabled: action.busy,
      reason: membersDecide || verb === "suspend" ? "required" : "optional",
      fields: [
        fields,

        guests &&
          (verb === "suspend" || verb === "delete") &&
          durationField("block", t("blockSignupNetwork"), t("blockNone")),
      ],
      onConfirm,
    }),
    action.error,
  ];
}

/** @param {{ person: Person, tiers: string[], membersDecide: boolean, onDone: () => void }} props */
function PersonActions({ person, tiers, membersDecide, onDone }) {
  const guests = person.role === "guest";
  const props = { selection: { names: [person.name] }, guests, membersDecide, onDone };
  const tierField = h(
    "label",
    {},
    t("tier"),
    h(
      "select",
      { name: "tier" },
      tiers.map((tier) =>
        h("option", { key: tier, value: tier, defaultSelected: tier === person.tier }, tier),
      ),
    ),
  );
  const candidate = guests || (person.role === "member" && !person.votes);
  return h(
    "div",
    { class: "row-actions" },
    h(PeopleAction, { ...props, verb: "tier", fields: tierField }),
    person.role !== "operator" &&
      h(PeopleAction, { ...props, verb: person.suspension ? "reinstate" : "suspend" }),
    candidate &&
      !person.suspension &&
      !membersDecide &&
      h(PeopleAction, { ...props, verb: "admit" }),
    guests && h(PeopleAction, { ...props, verb: "delete" }),
  );
}

/** @param {Person} person @param {(invitation: string) => void} onInvitation */
function personCells(person, onInvitation) {
  const { invitation } = person;
  return [
    [
      h("bdi", {}, person.name),
      " ",
      h("span", { class: "state" }, t(`roleName_${person.role}`)),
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
    ],
    tierName(person.tier),
    [
      formatTime(person.created_at),
      invitation &&
        h(
          "small",
          {},
          h(
            "button",
            {
              type: "button",
              class: "link",
              title: t("peopleOfInvitation", { id: invitation }),
              onClick: () => onInvitation(invitation),
            },
            invitation,
          ),
        ),
    ],
    [
      formatNumber(person.tokens_today),
      person.active_at
        ? h(
            "small",
            {},
            t("lastActive", { when: formatDate(new Date(person.active_at * 1000).toISOString()) }),
          )
        : null,
      person.machines > 0 && h("small", {}, formatMachineCount(person.machines)),
      person.reports > 0 && h("small", {}, t("reportCount", { count: person.reports })),
    ],
  ];
}

/** @param {{ filter: Record<string, string>, onChange: (changes: Record<string, string>) => void }} props */
function Filters({ filter, onChange }) {
  const tick = (/** @type {string} */ name, /** @type {string} */ label) =>
    h(
      "label",
      { class: "tick" },
      h("input", {
        type: "checkbox",
        checked: filter[name] === "true",
        onChange: (/** @type {any} */ event) =>
          onChange({ [name]: event.target.checked ? "true" : "" }),
      }),
      label,
    );
  return h(
    "div",
    { class: "fields" },
    h(
      "label",
      {},
      t("peopleSearch"),
      h("input", {
        type: "search",
        value: filter.search ?? "",
        onInput: (/** @type {any} */ event) => onChange({ search: event.target.value }),
      }),
    ),
    h(
      "label",
      {},
      t("peopleRole"),
      h(
        "select",
        {
          value: filter.role ?? "",
          onChange: (/** @type {any} */ event) => onChange({ role: event.target.value }),
        },
        h("option", { value: "" }, t("peopleAllRoles")),
        ROLES.map((role) => h("option", { key: role, value: role }, t(`roleName_${role}`))),
      ),
    ),
    tick("suspended", t("peopleOnlySuspended")),
    tick("applicants", t("peopleOnlyApplicants")),
  );
}

/** @param {{ settings: import("./policy.js").Settings, membersDecide: boolean }} props */
export function People({ settings, membersDecide }) {
  const [filter, setFilter] = useState(/** @type {Record<string, string>} */ ({}));
  const query = new URLSearchParams(Object.entries(filter).filter(([, value]) => value !== ""));
  const list = useFetch(`v1/people?count=${PAGE_SIZE}&${query}`, POLL_MILLIS);
  const narrow = (/** @type {Record<string, string>} */ changes) =>
    setFilter({ ...filter, first: "", ...changes });
  /** @type {Person[]} */
  const people = list.value?.data ?? [];
  const tiers = [
    ...new Set(Object.keys(settings).flatMap((name) => /^tiers\.([^.]+)\./.exec(name)?.[1] ?? [])),
  ];
  const { invitation } = filter;
  const shared = { membersDecide, onDone: list.reload };
  const guests = people.some((person) => person.role === "guest");
  const verbs = /** @type {const} */ (["suspend", "reinstate", "delete"]).filter(
    (verb) => guests || verb !== "delete",
  );
  // An action on an invitation covers all its accounts, so no other filter may hide some of them.
  const showInvitation = (/** @type {string} */ id) => setFilter({ invitation: id });
  return section(
    "people",
    t("section_people"),
    invitation
      ? h(
          "div",
          { class: "card whole-invitation" },
          h(
            "p",
            {},
            h("strong", {}, t("peopleOfInvitation", { id: invitation })),
            " ",
            t("peopleInvitationRevoked"),
          ),
          h(
            "div",
            { class: "row-actions" },
            verbs.map((verb) =>
              h(PeopleAction, { ...shared, key: verb, verb, guests, selection: { invitation } }),
            ),
            h("button", { type: "button", onClick: () => setFilter({}) }, t("peopleShowAll")),
          ),
        )
      : h(Filters, { filter, onChange: narrow }),
    list.error,
    list.value && people.length === 0 && h("p", { class: "muted" }, t("peopleNone")),
    h(Table, {
      name: "people",
      titles: [t("account"), t("tier"), t("since"), t("usage_tokens_today"), ""],
      rows: people.map((person) => ({
        key: person.id,
        cells: [
          ...personCells(person, showInvitation),
          h(PersonActions, { ...shared, person, tiers }),
        ],
      })),
    }),
    list.value &&
      h(Pagination, {
        page: { ...list.value, first: Number(filter.first ?? 0) },
        pageSize: PAGE_SIZE,
        onNavigate: (first) => narrow({ first: String(first) }),
      }),
  );
}
