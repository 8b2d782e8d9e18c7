// The operators' actions on one account or on many, and their confirmations.

import { sendJson, withReason } from "./api.js";
import { bidiIsolate, formatDuration, t } from "./i18n.js";
import { h } from "./lib.js";
import { ConfirmButton, useFetch } from "./requests.js";

/** @typedef {"tier" | "suspend" | "reinstate" | "admit" | "delete"} Verb */
/** @typedef {{ names: string[] } | { filter: Record<string, string> }} Selection */

export const VERBS = /** @type {const} */ (["tier", "suspend", "reinstate", "admit", "delete"]);
export const DURATIONS_SECONDS = [3_600, 86_400, 7 * 86_400, 30 * 86_400];

/** @param {number[]} seconds */
export function durationOptions(seconds = DURATIONS_SECONDS) {
  return seconds.map((value) => h("option", { key: value, value }, formatDuration(value * 1000)));
}

/**
 * A choice of durations in seconds.
 * @param {string} name
 * @param {string} label
 * @param {import("./lib.js").Children} [options]
 */
export function durationField(name, label, options = durationOptions()) {
  return h("label", {}, label, h("select", { name }, options));
}

/**
 * Whether an action is valid for a person.
 * @param {Verb} verb
 * @param {import("./people.js").Person} person
 */
export function appliesTo(verb, { role, suspension }) {
  return {
    tier: true,
    suspend: role !== "operator" && !suspension,
    reinstate: Boolean(suspension),
    admit: !suspension && role === "guest",
    delete: role === "guest",
  }[verb];
}

/**
 * Says how many of a filter's accounts an action changes.
 * @param {{ verb: Verb, filter: Record<string, string> }} props
 */
function FilterCount({ verb, filter }) {
  const query = new URLSearchParams({ ...filter, count: "0", action: verb === "tier" ? "" : verb });
  const { value, error } = useFetch(`v1/people?${query}`);
  const revokes = filter.invitation && (verb === "suspend" || verb === "delete");
  return [
    value ? t("peopleAffected", { count: value.total }) : (error ?? "…"),
    revokes && ` ${t("peopleInvitationRevoked")}`,
  ];
}

/**
 * One action on the selected accounts, with its form.
 * @param {{ verb: Verb, selection: Selection, guests: boolean, membersDecide: boolean,
 *     many?: boolean, tiers?: string[], tier?: string, onDone: () => void }} props `guests` says
 *     whether the accounts may be guests'; `many` whether the confirmation counts them
 */
export function PeopleAction(props) {
  const { verb, selection, guests, membersDecide, many = false, tiers = [], tier, onDone } = props;
  const label = t(`people_${verb}`);
  const names = "names" in selection ? selection.names : [];
  const count =
    "filter" in selection
      ? h(FilterCount, { verb, filter: selection.filter })
      : t("peopleAffected", { count: names.length });
  const warning = verb === "tier" || verb === "reinstate" ? "" : t(`people_${verb}_warning`);
  const tierOptions = tiers.map((value) =>
    h("option", { key: value, value, defaultSelected: value === tier }, value),
  );
  const blockOptions = [h("option", { value: 0 }, t("blockNone")), durationOptions()];
  return h(ConfirmButton, {
    label,
    name: `${label}: ${many ? t("peopleSelection") : bidiIsolate(names.join(", "))}`,
    warning: many ? [label, ". ", count, " ", warning] : warning,
    reason: membersDecide || verb === "suspend" ? "required" : "optional",
    fields: [
      verb === "tier" && h("label", {}, t("tier"), h("select", { name: "tier" }, tierOptions)),
      guests &&
        (verb === "suspend" || verb === "delete") &&
        durationField("block", t("blockSignupNetwork"), blockOptions),
    ],
    onConfirm: async (reason, values) => {
      await sendJson("POST", withReason(`v1/people/${verb}`, reason), {
        ...selection,
        tier: values.tier,
        block_seconds: Number(values.block) || undefined,
      });
      onDone();
    },
  });
}
