// A page's sections, of which one is shown at a time.

import { t } from "./i18n.js";
import { h, useState } from "./lib.js";

/**
 * The selected section, which the URL names.
 * @template {string} Name
 * @param {readonly Name[]} names
 * @returns {[Name, (name: Name) => void]}
 */
export function useSection(names) {
  const [selected, setSelected] = useState(
    () => names.find((name) => new URLSearchParams(location.search).has(name)) ?? names[0],
  );
  const select = (/** @type {Name} */ name) => {
    history.replaceState(history.state, "", `?${name}`);
    setSelected(name);
  };
  return [selected, select];
}

/**
 * The hidden sections stay mounted, so that unsaved edits and new keys survive a look elsewhere.
 * @param {{ page: string, selected: string, onSelect: (name: any) => void, content: Record<string, import("./lib.js").Children> }} props
 */
export function Tabs({ page, selected, onSelect, content }) {
  const names = Object.keys(content);
  const tab = (/** @type {string} */ name) =>
    h(
      "a",
      {
        href: `${page}?${name}`,
        "aria-current": name === selected ? "true" : undefined,
        onClick: (/** @type {MouseEvent} */ event) => {
          if (!event.ctrlKey && !event.metaKey && !event.shiftKey) {
            event.preventDefault();
            onSelect(name);
          }
        },
      },
      t(/** @type {import("./i18n.js").TextKey} */ (`section_${name}`)),
    );
  return [
    h("nav", { class: "tabs", "aria-label": t("sections") }, names.map(tab)),
    names.map((name) => h("div", { key: name, hidden: name !== selected }, content[name])),
  ];
}
