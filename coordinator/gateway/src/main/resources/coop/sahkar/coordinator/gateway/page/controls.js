// Controls that several pages share.

import { copyToClipboard, t } from "./i18n.js";
import { h } from "./lib.js";

/** @typedef {import("./lib.js").Children} Children */

/**
 * A command, key or link with a copy button.
 * @param {{ text: string, label?: string, id?: string }} props
 */
export function Copyable({ text, label = "", id }) {
  return h(
    "div",
    { class: "code command" },
    h(
      "div",
      { class: "codebar" },
      h("span", {}, label),
      h(
        "button",
        {
          type: "button",
          "aria-label": label ? t("copyNamed", { name: label }) : undefined,
          onClick: (/** @type {any} */ event) => copyToClipboard(text, event.currentTarget),
        },
        t("copy"),
      ),
    ),
    h("pre", { tabIndex: 0 }, h("code", { id }, text)),
  );
}

/** @param {{ label: string, value: string, onInput: (text: string) => void }} props */
export function SearchField({ label, value, onInput }) {
  return h("input", {
    type: "search",
    "aria-label": label,
    placeholder: label,
    value,
    onInput: (/** @type {any} */ event) => onInput(event.target.value),
  });
}

/** Saves a file on the user's computer. @param {string} name @param {Blob} file */
export function download(name, file) {
  const link = document.createElement("a");
  link.href = URL.createObjectURL(file);
  link.download = name;
  link.click();
  URL.revokeObjectURL(link.href);
}

/**
 * A row of buttons of which one is selected.
 * @param {{ label: string, options: Record<string, string>, selected: string,
 *     onSelect: (key: any) => void }} props `options` maps keys to button texts
 */
export function ToggleGroup({ label, options, selected, onSelect }) {
  return h(
    "div",
    { class: "toggle-group", role: "group", "aria-label": label },
    Object.entries(options).map(([key, text]) =>
      h(
        "button",
        { type: "button", key, "aria-pressed": key === selected, onClick: () => onSelect(key) },
        text,
      ),
    ),
  );
}

/** Large numbers with captions. @param {{ figures: string[][] }} props pairs of caption and value */
export function Figures({ figures }) {
  return h(
    "dl",
    { class: "figures" },
    figures.map(([caption, value]) =>
      h("div", { key: caption }, h("dt", {}, caption), h("dd", {}, value)),
    ),
  );
}

/** Explains a chart's colours. @param {{ entries: string[][] }} props pairs of CSS class and text */
export function Legend({ entries }) {
  return h(
    "ul",
    { class: "legend" },
    entries.map(([cssClass, text]) => h("li", { key: cssClass, class: cssClass }, text)),
  );
}

/**
 * A table that becomes a list on phones. A row's first cell is its header. A column with an empty
 * title holds buttons.
 * @param {{ name: string, titles: string[], rows: { key: string, cells: Children[] }[] }} props
 *     `name` is a CSS class
 */
export function Table({ name, titles, rows }) {
  if (rows.length === 0) {
    return null;
  }
  const columnHeader = (/** @type {string} */ title) =>
    title ? h("th", { scope: "col" }, title) : h("td", {});
  const cell = (/** @type {Children} */ content, /** @type {number} */ column) =>
    column === 0
      ? h("th", { scope: "row" }, content)
      : h("td", { "data-label": titles[column] || undefined }, content);
  return h(
    "table",
    { class: `machines ${name}` },
    h("thead", {}, h("tr", {}, titles.map(columnHeader))),
    h(
      "tbody",
      {},
      rows.map(({ key, cells }) => h("tr", { key }, cells.map(cell))),
    ),
  );
}

/**
 * A section with a heading.
 * @param {string} id
 * @param {string} title
 * @param {Children[]} content
 */
export function section(id, title, ...content) {
  return h("section", { "aria-labelledby": id }, h("h2", { id }, title), ...content);
}
