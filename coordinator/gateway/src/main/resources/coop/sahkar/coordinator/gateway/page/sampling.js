// The chat's sampling settings. They apply to all chats and are remembered in this browser.

import { formatNumber, t } from "./i18n.js";
import { h, useState } from "./lib.js";
import { loadSetting, saveSetting } from "./settings.js";

const STORAGE_KEY = "sahkar.sampling";

/** Request fields, with the API's ranges. `fallback` is the API's default, where it is a number. */
const PARAMETERS = /** @type {const} */ ([
  { name: "temperature", min: 0, max: 5, whole: false, fallback: 1 },
  { name: "top_p", min: 0, max: 1, whole: false, fallback: 1 },
  { name: "min_p", min: 0, max: 1, whole: false, fallback: 0 },
  { name: "repetition_penalty", min: 0.1, max: 10, whole: false, fallback: 1 },
  { name: "max_tokens", min: 1, max: 1_000_000, whole: true, fallback: null },
  { name: "reasoning_budget_tokens", min: 0, max: 1_000_000, whole: true, fallback: null },
  { name: "seed", min: 0, max: 2 ** 31 - 1, whole: true, fallback: null },
]);

/** Where a model has no default. The API's own, no truncation at all, rambles. */
const DEFAULTS = { temperature: 0.7, top_k: 40, top_p: 0.9 };

/**
 * The request fields that apply unless the user sets others. The pool adds the model's defaults.
 * @param {{ sampling?: Record<string, number>, defaults?: Record<string, number> }} [model]
 * @returns {Record<string, number>}
 */
export function defaultSampling(model) {
  const defaults = model?.defaults ?? {};
  return Object.fromEntries(
    Object.entries({ ...DEFAULTS, ...model?.sampling }).filter(([name]) => !(name in defaults)),
  );
}

/** @returns {Record<string, string>} */
function load() {
  try {
    return { ...JSON.parse(loadSetting(STORAGE_KEY) || "{}") };
  } catch {
    return {};
  }
}

/** The fields' texts as typed, by parameter name. */
let texts = load();

/** @param {Record<string, string>} newTexts */
function save(newTexts) {
  texts = newTexts;
  saveSetting(STORAGE_KEY, JSON.stringify(texts));
}

/**
 * A parameter's value: undefined if its field is empty, NaN if it is invalid. A comma is the
 * decimal point in a fraction, and separates thousands in a whole number.
 * @param {(typeof PARAMETERS)[number]} parameter
 */
function parse({ name, min, max, whole }) {
  const text = String(texts[name] ?? "").trim();
  if (text === "") {
    return undefined;
  }
  const value = Number(text.replaceAll(",", whole ? "" : "."));
  return value >= min && value <= max && (!whole || Number.isInteger(value)) ? value : Number.NaN;
}

/** The valid settings, as fields of a chat completion request. */
export function samplingFields() {
  return Object.fromEntries(
    PARAMETERS.map((parameter) => [parameter.name, parse(parameter)]).filter(([, value]) =>
      Number.isFinite(value),
    ),
  );
}

/** @param {{ defaults: Record<string, number>, reasons: boolean }} props */
export function SamplingSettings({ defaults, reasons }) {
  const [, setShown] = useState(texts);
  const update = (/** @type {Record<string, string>} */ newTexts) => {
    save(newTexts);
    setShown(newTexts);
  };
  const field = (/** @type {(typeof PARAMETERS)[number]} */ parameter) => {
    const { name, min, max, whole, fallback } = parameter;
    const invalid = Number.isNaN(parse(parameter));
    return h(
      "label",
      { key: name },
      t(`sampling_${name}`),
      h("input", {
        name,
        inputMode: whole ? "numeric" : "decimal",
        autocomplete: "off",
        placeholder: fallback === null ? t("automatic") : formatNumber(defaults[name] ?? fallback),
        value: texts[name] ?? "",
        "aria-invalid": invalid,
        onInput: (/** @type {any} */ event) => update({ ...texts, [name]: event.target.value }),
      }),
      invalid
        ? h("small", { class: "invalid", role: "alert" }, t("samplingRange", { min, max }))
        : h("small", {}, t(`sampling_${name}_hint`)),
    );
  };
  // A field that has a value stays, since it is sent to every model.
  const shown = PARAMETERS.filter(
    ({ name }) => reasons || name !== "reasoning_budget_tokens" || texts[name],
  );
  const count = Object.keys(samplingFields()).length;
  return h(
    "details",
    { class: count ? "sampling changed" : "sampling" },
    h("summary", {}, count ? t("samplingChanged", { count }) : t("sampling")),
    h("div", { class: "fields" }, shown.map(field)),
    h("button", { type: "button", onClick: () => update({}) }, t("samplingReset")),
  );
}
