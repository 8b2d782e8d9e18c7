// Display names and values for the pool's policy settings, and a form for editing them.

import { bidiIsolate, formatBytes, formatDuration, formatNumber, t } from "./i18n.js";
import { h, useState } from "./lib.js";
import { MAX_REASON_CHARS } from "./requests.js";
import { TEXTS } from "./translations.js";

/** @typedef {import("./i18n.js").TextKey} TextKey */
/** @typedef {Record<string, string>} Settings */

/** @param {string} textKey @param {string} fallback */
function translateOr(textKey, fallback) {
  return textKey in TEXTS ? t(/** @type {TextKey} */ (textKey)) : fallback;
}

/** @param {string} tier */
export function tierName(tier) {
  return translateOr(`tier_${tier}`, bidiIsolate(tier));
}

/**
 * The display name of a setting. Falls back to the raw name for a setting that only a newer
 * coordinator knows.
 * @param {string} name
 */
export function settingName(name) {
  const [group, tier, limit] = name.split(".");
  if (group === "aliases") {
    return t("rule_alias", { alias: bidiIsolate(name.slice(group.length + 1)) });
  }
  return group === "tiers" && limit
    ? t("rule_tier", { tier: tierName(tier), limit: translateOr(`rule_tiers_${limit}`, limit) })
    : translateOr(`rule_${name.replace(".", "_")}`, name);
}

/** Whether a setting is free text about the pool. @param {string} name */
export function isAboutSetting(name) {
  return name.startsWith("about.");
}

/** Formats a setting's value for display. @param {string} name @param {string} value */
export function settingValue(name, value) {
  if (isAboutSetting(name)) {
    return `“${bidiIsolate(value)}”`;
  }
  const amount = Number(value);
  if (value === "on" || value === "off") {
    return t(value);
  }
  const isLimit = /^(tiers|guests)\./.test(name) || name === "pool.default_answer_tokens";
  if (isLimit && (value === "0" || value === "none")) {
    return t("noLimit");
  }
  if (value.trim() === "" || Number.isNaN(amount)) {
    return bidiIsolate(value);
  }
  const unit = name.slice(name.lastIndexOf("_") + 1);
  const millis = { millis: 1, seconds: 1_000, minutes: 60_000, days: 86_400_000 }[unit];
  if (name.endsWith("_bytes_per_second")) {
    return `${formatBytes(amount)}/s`;
  }
  if (millis && !name.includes("_per_")) {
    return formatDuration(amount * millis);
  }
  return unit === "percent"
    ? formatNumber(amount / 100, { style: "percent" })
    : formatNumber(amount);
}

/** @param {string} name @param {string} value @param {string | null} previous null to omit it */
export function describeChange(name, value, previous) {
  return t(previous === null ? "settingValue" : "settingChange", {
    name: settingName(name),
    now: settingValue(name, previous ?? ""),
    value: settingValue(name, value),
  });
}

/** @param {number} count */
function formatChangeCount(count) {
  return count === 1 ? t("oneChange") : t("changes", { count });
}

/**
 * One setting. `current` is the value in effect, `value` the edited one.
 * @param {{ name: string, current: string, value: string, disabled?: boolean,
 *     onChange: (value: string) => void }} props
 */
function Field({ name, current, value, disabled, onChange }) {
  const isText = isAboutSetting(name) || name.startsWith("aliases.");
  const isTerms = name === "about.terms";
  const isToggle = !isText && (current === "on" || current === "off");
  return h(
    "li",
    { class: value === current ? undefined : "changed" },
    h(
      "label",
      { for: name },
      settingName(name),
      !isToggle && !isText && h("small", {}, settingValue(name, value)),
    ),
    isToggle
      ? h(
          "select",
          {
            id: name,
            value,
            disabled,
            onChange: (/** @type {any} */ event) => onChange(event.target.value),
          },
          ["on", "off"].map((option) =>
            h("option", { value: option, key: option }, t(/** @type {TextKey} */ (option))),
          ),
        )
      : h(isTerms ? "textarea" : "input", {
          id: name,
          rows: isTerms ? 4 : undefined,
          readOnly: disabled,
          value,
          class: isText ? "text" : undefined,
          dir: "auto",
          inputMode: isText ? "text" : "numeric",
          autocomplete: "off",
          // The terms are one paragraph.
          onInput: (/** @type {any} */ event) => onChange(event.target.value.replace(/\n/g, " ")),
        }),
  );
}

/**
 * Edits all settings in place. Edits are kept until they have been saved.
 * @param {{ settings: Settings, submitLabel: TextKey, busy: boolean, requireReason: boolean,
 *     readOnly?: boolean, onSave: (changed: Settings, reason: string) => Promise<boolean> }} props
 */
export function PolicyForm({ settings, submitLabel, busy, requireReason, readOnly, onSave }) {
  const [edits, setEdits] = useState(/** @type {Settings} */ ({}));
  const [reason, setReason] = useState("");
  const changed = Object.fromEntries(
    Object.entries(edits)
      .map(([name, value]) => [name, value.trim()])
      .filter(([name, value]) => value !== settings[name]),
  );
  const reasonLabel = t(requireReason ? "reason" : "publicReason");
  const count = Object.keys(changed).length;
  /** @type {Map<string, [string, string][]>} */
  const groups = new Map();
  for (const [name, current] of Object.entries(settings)) {
    const group = name.includes(".") ? name.split(".")[0] : "tiers";
    groups.set(group, [...(groups.get(group) ?? []), [name, current]]);
  }
  return h(
    "form",
    {
      class: "policy-form",
      onSubmit: async (/** @type {Event} */ event) => {
        event.preventDefault();
        if (await onSave(changed, reason.trim())) {
          setEdits({});
          setReason("");
        }
      },
    },
    [...groups].map(([group, rules]) =>
      h(
        "details",
        { key: group, open: groups.size === 1 || undefined },
        h("summary", {}, translateOr(`group_${group}`, group)),
        h(
          "ul",
          {},
          rules.map(([name, current]) =>
            h(Field, {
              key: name,
              name,
              current,
              value: edits[name] ?? current,
              disabled: readOnly,
              onChange: (value) => setEdits({ ...edits, [name]: value }),
            }),
          ),
        ),
      ),
    ),
    count > 0 &&
      h(
        "div",
        { class: "apply" },
        changed["votes.members_decide"] === "on" &&
          h("strong", { class: "warning", role: "alert" }, t("handOverWarning")),
        h("input", {
          "aria-label": reasonLabel,
          placeholder: reasonLabel,
          value: reason,
          maxLength: MAX_REASON_CHARS,
          required: requireReason,
          onInput: (/** @type {any} */ event) => setReason(event.target.value),
        }),
        h(
          "button",
          { class: "primary", disabled: busy },
          t(submitLabel, { count: formatChangeCount(count) }),
        ),
      ),
  );
}
