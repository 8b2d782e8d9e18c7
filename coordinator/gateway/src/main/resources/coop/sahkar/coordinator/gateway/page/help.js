// The manual's page, with its contents and its search.

import { SearchField } from "./controls.js";
import { t } from "./i18n.js";
import { h, useEffect, useLayoutEffect, useRef, useState } from "./lib.js";
import { fetchPage, INDEX_PAGE, pageUrl, searchManual } from "./manual.js";

/** The pages for users and donors, each with the key of its title. The first is the default. */
const GUIDES = /** @type {const} */ ([
  ["guides/use", "guideUse"],
  ["clients", "guideClients"],
  ["guides/lend", "guideLend"],
  ["guides/java", "guideJava"],
  ["guides/privacy", "guidePrivacy"],
  ["guides/troubleshooting", "guideTroubleshooting"],
  [INDEX_PAGE, "guideIndex"],
]);

/** As in the stylesheet. */
const WIDE_SCREEN = "(min-width: 52.01rem)";

/** @typedef {{ page: string, title: string, headings: { id: string, text: string }[] }} Outline */

/** @param {{ outline: Outline | null }} props the page that is shown */
function Contents({ outline }) {
  /** @type {Map<string, string>} */
  const titles = new Map(GUIDES.map(([page, title]) => [page, t(title)]));
  if (outline && !titles.has(outline.page)) {
    titles.set(outline.page, outline.title);
  }
  const entry = (/** @type {[string, string]} */ [page, title]) =>
    h(
      "li",
      { key: page },
      h(
        "a",
        { href: pageUrl(page), "aria-current": page === outline?.page ? "page" : undefined },
        title,
      ),
      page === outline?.page &&
        h(
          "ul",
          { lang: "en" },
          outline.headings.map(({ id, text }) =>
            h("li", {}, h("a", { href: pageUrl(page, `#${id}`) }, text)),
          ),
        ),
    );
  return h(
    "details",
    { class: "contents", open: matchMedia(WIDE_SCREEN).matches },
    h("summary", {}, t("contents")),
    h("ul", {}, [...titles].map(entry)),
  );
}

/** @param {{ query: string }} props */
function SearchResults({ query }) {
  const [found, setFound] = useState(
    /** @type {import("./manual.js").Section[] | "failed" | null} */ (null),
  );
  useEffect(() => {
    searchManual(query).then(setFound, () => setFound("failed"));
  }, [query]);
  const results = Array.isArray(found) ? found : [];
  const status = !found
    ? t("searching")
    : found === "failed"
      ? t("pageNotLoaded")
      : results.length === 0 && t("nothingInHelp");
  return h(
    "section",
    { class: "results" },
    h("h1", {}, t("searchResults")),
    h("p", { role: "status", class: "muted" }, status),
    h(
      "ul",
      { lang: "en" },
      results.map(({ url, title, heading, text }) =>
        h(
          "li",
          {},
          h("a", { href: url }, heading === title ? title : `${title}: ${heading}`),
          h("p", {}, text),
        ),
      ),
    ),
  );
}

/** @param {{ visit: number }} props `visit` changes when a link is followed */
export function HelpPage({ visit }) {
  const page = new URLSearchParams(location.search).get("page") ?? GUIDES[0][0];
  const article = useRef(/** @type {HTMLElement | null} */ (null));
  const [outline, setOutline] = useState(/** @type {Outline | null} */ (null));
  const [failed, setFailed] = useState(false);
  const [search, setSearch] = useState({ visit, text: "" });
  const query = search.visit === visit ? search.text : "";
  useEffect(() => {
    let current = true;
    setFailed(false);
    fetchPage(page).then(
      (content) => {
        if (current) {
          const title = content.querySelector("h1")?.textContent ?? page;
          const headings = [...content.querySelectorAll("h2")].map(({ id, textContent }) => ({
            id,
            text: textContent ?? "",
          }));
          article.current?.replaceChildren(content);
          setOutline({ page, title, headings });
        }
      },
      () => setFailed(current),
    );
    return () => {
      current = false;
    };
  }, [page]);
  useLayoutEffect(() => {
    document.getElementById(location.hash.slice(1))?.scrollIntoView();
  }, [outline, visit]);
  const searching = query.trim() !== "";
  return h(
    "main",
    { id: "content", class: "page manual" },
    h(
      "nav",
      { "aria-label": t("help") },
      h(SearchField, {
        label: t("searchHelp"),
        value: query,
        onInput: (text) => setSearch({ visit, text }),
      }),
      !searching && h(Contents, { key: visit, outline }),
    ),
    h(
      "div",
      {},
      searching && h(SearchResults, { query }),
      failed &&
        !searching && [
          h("h1", {}, t("help")),
          h("p", { class: "error", role: "alert" }, t("guideNotLoaded")),
        ],
      h("article", { ref: article, class: "markdown", lang: "en", hidden: failed || searching }),
    ),
  );
}
