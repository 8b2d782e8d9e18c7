// Restricts requests to the workers of chosen accounts: the chat's setting, and a new key's field.

import { getApiKey } from "./api.js";
import { bidiIsolate, formatMachineCount, t } from "./i18n.js";
import { h, useEffect, useState } from "./lib.js";
import { useFetch } from "./requests.js";

const STORAGE_KEY = "sahkar.served_by";

/** The setting, while it cannot be stored. @type {string | null} */
let unsaved = null;

/** Read for every request, so that a restriction set in one tab applies in all. */
function load() {
  try {
    return unsaved ?? localStorage.getItem(STORAGE_KEY) ?? "";
  } catch {
    return "";
  }
}

/** @param {string} text */
function save(text) {
  try {
    localStorage.setItem(STORAGE_KEY, text);
    unsaved = null;
  } catch {
    unsaved = text;
  }
}

/**
 * The request field for a list of names. Only blank text allows any worker; the coordinator rejects
 * any other text that is not a list of accounts.
 * @param {string} text the chat's setting by default
 */
export function servedByField(text = load()) {
  return text.trim() === "" ? {} : { served_by: text.split(/[\s,;]+/).filter(Boolean) };
}

/** Describes a restriction; empty if there is none. @param {string[]} [names] */
export function describeServedBy(names = []) {
  return names.length > 0 ? t("servedByOnly", { names: bidiIsolate(names.join(", ")) }) : "";
}

/**
 * The accounts that have machines, to tick. A visitor, who sees no names, types them.
 * @param {{ value: string, onChange: (value: string) => void }} props `value` is a list of names
 */
export function ServedByInput({ value, onChange }) {
  /** @type {Record<string, number> | undefined} */
  const owners = useFetch(getApiKey() ? "v1/pool" : "").value?.owners;
  if (!getApiKey()) {
    return h(TypedNames, {
      value,
      onInput: (/** @type {any} */ event) => onChange(event.target.value),
    });
  }
  const ticked = servedByField(value).served_by ?? [];
  const names = [...new Set([...Object.keys(owners ?? {}), ...ticked])].sort();
  const toggle = (/** @type {string} */ name) =>
    onChange(
      (ticked.includes(name) ? ticked.filter((other) => other !== name) : [...ticked, name]).join(
        ",",
      ),
    );
  return h(
    "fieldset",
    { class: "ticks" },
    h("legend", {}, t("servedByAccounts")),
    names.map((name) =>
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
        h("bdi", {}, name),
        h("small", {}, formatMachineCount(owners?.[name] ?? 0)),
      ),
    ),
    ticked.length === 0 &&
      h("small", {}, t(owners && names.length === 0 ? "servedByNoOwners" : "servedByNoneTicked")),
  );
}

/** @param {{ value: string, onInput: (event: any) => void }} props */
function TypedNames(props) {
  return h(
    "label",
    {},
    t("servedByAccounts"),
    h("input", {
      name: "served_by",
      placeholder: t("servedByAny"),
      autocomplete: "off",
      autocapitalize: "none",
      spellcheck: false,
      ...props,
    }),
  );
}

export function ServedBySetting() {
  const [value, setValue] = useState(load);
  useEffect(() => {
    const refresh = () => setValue(load());
    addEventListener("storage", refresh);
    return () => removeEventListener("storage", refresh);
  }, []);
  const [open, setOpen] = useState(false);
  const onChange = (/** @type {string} */ text) => {
    save(text);
    setValue(text);
  };
  return h(
    "details",
    { class: "served-by", onToggle: (/** @type {any} */ event) => setOpen(event.target.open) },
    h("summary", {}, describeServedBy(servedByField(value).served_by) || t("servedBySetting")),
    h("div", { class: "fields" }, open && h(ServedByInput, { value, onChange })),
    h("p", { class: "muted" }, t("servedByHint")),
  );
}
