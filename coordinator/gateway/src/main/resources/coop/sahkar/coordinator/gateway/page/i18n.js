// Localization and formatting.

import { loadSetting, saveSetting } from "./settings.js";
import { LANGUAGES, TEXTS } from "./translations.js";

/** @typedef {keyof typeof TEXTS} TextKey */
/** @typedef {keyof typeof LANGUAGES} Language */

const LANGUAGE_STORAGE_KEY = "sahkar.language";

/** @returns {Language} */
function preferredLanguage() {
  const stored = loadSetting(LANGUAGE_STORAGE_KEY);
  return /** @type {Language} */ (
    [stored, ...navigator.languages.map((tag) => tag.slice(0, 2))].find(
      (tag) => tag in LANGUAGES,
    ) ?? "en"
  );
}

/** @type {Language} */
let language = preferredLanguage();
document.documentElement.lang = language;

export function getLanguage() {
  return language;
}

/** @param {string} tag */
export function setLanguage(tag) {
  language = /** @type {Language} */ (tag);
  document.documentElement.lang = tag;
  saveSetting(LANGUAGE_STORAGE_KEY, tag);
}

/**
 * Returns a text in the user's language.
 * @param {TextKey} textKey
 * @param {Record<string, string | number>} [values] placeholder values; numbers are localized
 */
export function t(textKey, values = {}) {
  const text = TEXTS[textKey][language === "hi" ? 1 : 0];
  return text.replace(/\{(\w+)\}/g, (placeholder, name) => {
    const value = values[name];
    return value === undefined
      ? placeholder
      : typeof value === "number"
        ? formatNumber(value)
        : value;
  });
}

/**
 * The localized text for a coordinator's code; empty if the coordinator's own message should be
 * shown.
 * @param {"error" | "finding" | "remedy" | "invitation" | "motion" | "entry" | "action"} kind an API
 *     error, a finding, a finding's remedy, the state of an invitation that has ended, a kind of
 *     proposal, a type of record entry, or a recorded action
 * @param {string | null} [code]
 * @param {Record<string, string | number>} [values]
 */
export function textForCode(kind, code, values) {
  const textKey = /** @type {TextKey} */ (`${kind}_${code}`);
  return textKey in TEXTS ? t(textKey, values) : "";
}

/** @param {number} value @param {Intl.NumberFormatOptions} [options] */
export function formatNumber(value, options) {
  return new Intl.NumberFormat(language === "hi" ? "hi-IN" : "en", options).format(value);
}

/** @param {number} part @param {number} whole */
export function formatPercent(part, whole) {
  return formatNumber(whole > 0 ? Math.min(1, part / whole) : 0, { style: "percent" });
}

/** @param {number} bytes */
export function formatBytes(bytes) {
  const units = ["B", "KiB", "MiB", "GiB", "TiB", "PiB"];
  let unit = 0;
  let value = bytes;
  while (value >= 1024 && unit < units.length - 1) {
    value /= 1024;
    unit++;
  }
  return `${formatNumber(value, { maximumFractionDigits: 1 })} ${units[unit]}`;
}

/** @param {number} unixSeconds */
export function formatTime(unixSeconds) {
  const date = new Date(unixSeconds * 1000);
  const today = date.toDateString() === new Date().toDateString();
  return new Intl.DateTimeFormat(language === "hi" ? "hi-IN" : undefined, {
    ...(today ? {} : { day: "numeric", month: "short" }),
    hour: "numeric",
    minute: "2-digit",
  }).format(date);
}

/** @param {string} isoDay such as 2026-03-01 */
export function formatDate(isoDay) {
  const format = new Intl.DateTimeFormat(language === "hi" ? "hi-IN" : undefined, {
    dateStyle: "medium",
    timeZone: "UTC",
  });
  return format.format(new Date(isoDay));
}

/** Formats a duration in the largest unit that divides it evenly. @param {number} millis */
export function formatDuration(millis) {
  const units = /** @type {const} */ ([
    ["day", 86_400_000],
    ["hour", 3_600_000],
    ["minute", 60_000],
    ["second", 1_000],
    ["millisecond", 1],
  ]);
  const [unit, unitMillis] =
    units.find((entry) => millis > 0 && millis % entry[1] === 0) ?? units[3];
  return formatNumber(millis / unitMillis, { style: "unit", unit, unitDisplay: "long" });
}

/** Formats a ledger amount exactly. @param {number} micros */
export function formatCredits(micros) {
  return t("credits", { amount: formatNumber(micros / 1e6, { maximumFractionDigits: 6 }) });
}

/** @param {number} micros */
export function formatRoundedCredits(micros) {
  const amount = formatNumber(Math.max(micros / 1e6, 0.01), { maximumSignificantDigits: 3 });
  return t(micros < 1e4 ? "creditsUnder" : "credits", { amount });
}

/** @param {number} count */
export function formatMachineCount(count) {
  return count === 1 ? t("oneMachine") : t("machines", { count });
}

/**
 * Wraps a user-chosen name so that it cannot change the direction of the surrounding text.
 * @param {string} name
 */
export function bidiIsolate(name) {
  return `\u2068${name.replace(/[\u202a-\u202e\u2066-\u2069]/g, "")}\u2069`;
}

/**
 * Formats a range of layers, numbered as in commands and logs.
 * @param {number} first
 * @param {number} end exclusive
 */
export function formatLayers(first, end) {
  return end - first === 1 ? t("layer", { first }) : t("layers", { first, last: end - 1 });
}

/**
 * Copies text and confirms it on the pressed button. Also works over plain HTTP, where the
 * Clipboard API is unavailable.
 * @param {string} text
 * @param {HTMLElement} button
 */
export async function copyToClipboard(text, button) {
  try {
    await navigator.clipboard.writeText(text);
  } catch {
    const field = document.createElement("textarea");
    field.value = text;
    document.body.append(field);
    field.select();
    document.execCommand("copy");
    field.remove();
    button.focus();
  }
  button.textContent = t("copied");
  setTimeout(() => {
    button.textContent = t("copy");
  }, 1500);
}
