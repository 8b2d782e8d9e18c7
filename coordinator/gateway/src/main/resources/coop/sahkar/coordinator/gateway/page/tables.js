// Search and pages for long lists.

import { SearchField, Table } from "./controls.js";
import { t } from "./i18n.js";
import { h, useEffect, useState } from "./lib.js";
import { useFetch } from "./requests.js";

const PAGE_SIZE = 25;

/** A search for a common syllable finds only this many people by their other names. */
const MAX_PEOPLE = 200;

/**
 * Shows the visible range of a long list, with Previous and Next buttons. If the list has shrunk
 * below the page, it turns to the last one.
 * @param {{ page: { total: number, first: number, data: unknown[] }, pageSize: number,
 *     onNavigate: (first: number) => void }} props
 */
export function Pagination({ page, pageSize, onNavigate }) {
  const { total, first } = page;
  const last = first + page.data.length;
  useEffect(() => {
    if (first > 0 && first >= total) {
      onNavigate(Math.max(0, Math.ceil(total / pageSize) - 1) * pageSize);
    }
  }, [first, total]);
  if (total <= pageSize) {
    return null;
  }
  return h(
    "p",
    { class: "pagination" },
    h(
      "button",
      {
        type: "button",
        disabled: first === 0,
        onClick: () => onNavigate(Math.max(0, first - pageSize)),
      },
      t("previous"),
    ),
    t("pageRange", { first: first + 1, last, total }),
    h(
      "button",
      { type: "button", disabled: last >= total, onClick: () => onNavigate(first + pageSize) },
      t("next"),
    ),
  );
}

/** Drops case, accents and separators. @param {string} text */
export function fold(text) {
  return text
    .normalize("NFKD")
    .toLowerCase()
    .replace(/[\u0300-\u036f\s._-]/g, "");
}

/**
 * A table that gets a search field and pages once it is long.
 * @param {{ name: string, title: string, titles: string[], items: any[],
 *     row: (item: any) => { key: string, cells: import("./lib.js").Children[] },
 *     words: (item: any) => (string | null)[], findsPeople?: boolean }} props `words` are what a
 *     search matches. With `findsPeople`, for operators, the first is an account, which its public
 *     name and its machines find too
 */
export function LongTable({ name, title, titles, items, row, words, findsPeople = false }) {
  const [search, setSearch] = useState("");
  const [first, setFirst] = useState(0);
  const query = new URLSearchParams({ search, count: String(MAX_PEOPLE) });
  /** @type {{ name: string }[]} */
  const people = useFetch(findsPeople && search ? `v1/people?${query}` : "").value?.data ?? [];
  const names = new Set(people.map((person) => person.name));
  const folded = fold(search);
  const found = folded
    ? items.filter((item) => {
        const texts = words(item).map((word) => word ?? "");
        return names.has(texts[0]) || texts.some((text) => fold(text).includes(folded));
      })
    : items;
  const data = found.slice(first, first + PAGE_SIZE);
  const label = t("searchIn", { title });
  return [
    (items.length > PAGE_SIZE || search) &&
      h(SearchField, {
        label,
        value: search,
        onInput: (text) => {
          setSearch(text);
          setFirst(0);
        },
      }),
    search && found.length === 0 && h("p", { class: "muted" }, t("nothingFound")),
    h(Table, { name, titles, rows: data.map(row) }),
    h(Pagination, {
      page: { total: found.length, first, data },
      pageSize: PAGE_SIZE,
      onNavigate: setFirst,
    }),
  ];
}
