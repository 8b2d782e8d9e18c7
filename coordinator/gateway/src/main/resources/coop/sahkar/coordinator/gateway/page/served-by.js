// Restricts requests to the workers of chosen accounts: the chat's setting, and a new key's field.

import { getApiKey } from "./api.js";
import { bidiIsolate, formatMachineCount, t } from "./i18n.js";
import { h, useEffect, useState } from "./lib.js";
import { useFetch } from "./requests.js";
import { loadSetting, saveSetting } from "./settings.js";

const STORAGE_KEY = "sahkar.served_by";

export const MEMBERS = "@members";
const ANYONE = "@anyone";

/** The entries that stand for groups of machines. @type {Record<string, import("./i18n.js").TextKey>} */
const GROUPS = { [MEMBERS]: "servedByGroupMembers", [ANYONE]: "servedByGroupAnyone" };

/** Read for every request, so that a restriction set in one tab applies in all. */
function load() {
  return loadSetting(STORAGE_KEY);
}

/**
 * The request field for a list of names. Only blank text leaves the choice to the pool, which rejects
 * any other text that is not a list of accounts.
 * @param {string} text the chat's setting by default
 */
export function servedByField(text = load()) {
  return text.trim() === "" ? {} : { served_by: text.split(/[\s,;]+/).filter(Boolean) };
}

/** Describes a restriction; empty if there is none. @param {string[]} [names] */
export function describeServedBy(names = []) {
  if (names.includes(ANYONE)) {
    return t("servedByGroupAnyone");
  }
  const shown = names.map((name) => (name === MEMBERS ? t("servedByAllMembers") : name));
  return names.length > 0 ? t("servedByOnly", { names: bidiIsolate(shown.join(", ")) }) : "";
}

/**
 * Whether the chat may reach guests' machines that the user did not name.
 * @param {string} setting
 * @param {boolean} byDefault whether it may with a blank setting
 */
export function allowsAnyone(setting, byDefault) {
  return servedByField(setting).served_by?.includes(ANYONE) ?? byDefault;
}

/**
 * The groups, and the accounts that have machines, to tick. Visitors and guests, who see no names,
 * type them.
 * @param {{ value: string, onChange: (value: string) => void }} props `value` is a list of names
 */
export function ServedByInput({ value, onChange }) {
  const pool = useFetch(getApiKey() ? "v1/pool" : "").value;
  /** @type {Record<string, number> | undefined} */
  const owners = pool?.owners;
  const typed = !getApiKey() || (pool !== null && !owners);
  const ticked = servedByField(value).served_by ?? [];
  const accounts = typed ? [] : [...Object.keys(owners ?? {}), ...ticked].sort();
  const toggle = (/** @type {string} */ name) =>
    onChange(
      (ticked.includes(name) ? ticked.filter((other) => other !== name) : [...ticked, name]).join(
        ",",
      ),
    );
  const tick = (/** @type {string} */ name) =>
    h(
      "label",
      { key: name, class: "tick" },
      h("input", {
        type: "checkbox",
        name: "served_by",
        value: name,
        checked: ticked.includes(name),
        onChange: () => toggle(name),
      }),
      Object.hasOwn(GROUPS, name)
        ? t(GROUPS[name])
        : [h("bdi", {}, name), h("small", {}, formatMachineCount(owners?.[name] ?? 0))],
    );
  return h(
    "fieldset",
    { class: "ticks" },
    h("legend", {}, t("servedByLegend")),
    [...new Set([...Object.keys(GROUPS), ...accounts])].map(tick),
    typed &&
      h(TypedNames, { value, onInput: (/** @type {any} */ event) => onChange(event.target.value) }),
    ticked.length === 0 && h("small", {}, t("servedByNoneTicked")),
  );
}

/** @param {{ value: string, onInput: (event: any) => void }} props */
function TypedNames(props) {
  return h(
    "label",
    {},
    t("servedByAccounts"),
    h("input", {
      type: "text",
      name: "served_by",
      placeholder: t("servedByAny"),
      autocomplete: "off",
      autocapitalize: "none",
      spellcheck: false,
      ...props,
    }),
  );
}

/** The chat's setting, and a function that saves it. @returns {[string, (text: string) => void]} */
export function useServedBy() {
  const [value, setValue] = useState(load);
  useEffect(() => {
    const refresh = () => setValue(load());
    addEventListener("storage", refresh);
    return () => removeEventListener("storage", refresh);
  }, []);
  const onChange = (/** @type {string} */ text) => {
    saveSetting(STORAGE_KEY, text);
    setValue(text);
  };
  return [value, onChange];
}

/** @param {{ value: string, onChange: (value: string) => void }} props */
export function ServedBySetting({ value, onChange }) {
  const [open, setOpen] = useState(false);
  return h(
    "details",
    {
      class: value.trim() ? "served-by changed" : "served-by",
      onToggle: (/** @type {any} */ event) => setOpen(event.target.open),
    },
    h("summary", {}, describeServedBy(servedByField(value).served_by) || t("servedBySetting")),
    h("div", { class: "fields" }, open && h(ServedByInput, { value, onChange })),
    h("p", { class: "muted" }, t("servedByHint")),
  );
}
