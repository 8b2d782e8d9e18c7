// Restricts requests to the workers of chosen accounts: the chat's setting, and a new key's field.

import { bidiIsolate, t } from "./i18n.js";
import { h, useEffect, useState } from "./lib.js";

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

/** @param {{ value?: string, onInput?: (event: any) => void }} props */
export function ServedByInput(props) {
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
  const onInput = (/** @type {any} */ event) => {
    save(event.target.value);
    setValue(event.target.value);
  };
  return h(
    "details",
    { class: "served-by" },
    h("summary", {}, describeServedBy(servedByField(value).served_by) || t("servedBySetting")),
    h("div", { class: "fields" }, h(ServedByInput, { value, onInput })),
    h("p", { class: "muted" }, t("servedByHint")),
  );
}
