// The manual, which the coordinator serves as the Markdown files of its own release.

import { t } from "./i18n.js";
import { escapeHtml, h, Marked, useEffect, useRef, useState } from "./lib.js";
import { sanitize } from "./markdown.js";

/** The guides for users and donors, each with the key of its title. The first is the default. */
const GUIDES = /** @type {const} */ ([
  ["guides/use", "guideUse"],
  ["guides/lend", "guideLend"],
  ["guides/java", "guideJava"],
  ["guides/privacy", "guidePrivacy"],
  ["guides/troubleshooting", "guideTroubleshooting"],
]);

/** The address that the manual's examples use for a pool. */
const EXAMPLE_POOL = "https://pool.example.org";

/** A page that is served, by its path in the repository. The internals are not. */
const SERVED_PAGE = /^\/docs\/((?:guides\/)?[a-z-]+)\.md$/;

/** @param {string} page @param {string} [fragment] */
function pageUrl(page, fragment = "") {
  return new URL(`help?page=${page}${fragment}`, location.href).href;
}

/**
 * Returns where a link of a page leads; null if its target is only in the repository.
 * @param {string} page
 * @param {string} href
 */
function linkTarget(page, href) {
  const url = new URL(href, `file:///docs/${page}.md`);
  if (url.protocol !== "file:") {
    return href;
  }
  const served = SERVED_PAGE.exec(url.pathname)?.[1];
  return served ? pageUrl(served, url.hash) : null;
}

/** @param {string} page @param {string} markdown */
function renderPage(page, markdown) {
  const marked = new Marked({
    gfm: true,
    renderer: {
      html: () => "",
      image: () => "",
      link({ href, tokens }) {
        const target = linkTarget(page, href);
        const text = this.parser.parseInline(tokens);
        return target ? `<a href="${escapeHtml(target)}">${text}</a>` : text;
      },
    },
  });
  const text = markdown.replaceAll(EXAMPLE_POOL, location.origin);
  const fragment = sanitize(marked.parse(text, { async: false }));
  for (const heading of fragment.querySelectorAll("h2, h3")) {
    heading.id = (heading.textContent ?? "")
      .toLowerCase()
      .replace(/[^\p{L}\p{N}_ -]/gu, "")
      .replaceAll(" ", "-");
  }
  for (const wide of fragment.querySelectorAll("table, pre")) {
    const frame = Object.assign(document.createElement("div"), { className: "scroll-x" });
    frame.tabIndex = 0;
    wide.replaceWith(frame);
    frame.append(wide);
  }
  return fragment;
}

/** @param {string} page */
async function fetchPage(page) {
  const response = await fetch(`page/manual/${encodeURIComponent(page.replace("/", "."))}.md`);
  if (!response.ok) {
    throw new Error(`status ${response.status}`);
  }
  return renderPage(page, await response.text());
}

function requestedPage() {
  return new URLSearchParams(location.search).get("page") ?? GUIDES[0][0];
}

export function HelpPage() {
  const [page, setPage] = useState(requestedPage);
  useEffect(() => {
    const onPopState = () => setPage(requestedPage());
    addEventListener("popstate", onPopState);
    return () => removeEventListener("popstate", onPopState);
  }, []);
  const article = useRef(/** @type {HTMLElement | null} */ (null));
  const [failed, setFailed] = useState(false);
  useEffect(() => {
    setFailed(false);
    fetchPage(page).then(
      (content) => {
        article.current?.replaceChildren(content);
        document.getElementById(location.hash.slice(1))?.scrollIntoView();
      },
      () => setFailed(true),
    );
  }, [page]);
  return h(
    "main",
    { id: "content", class: "page narrow manual" },
    h(
      "nav",
      { "aria-label": t("help") },
      GUIDES.map(([name, title]) =>
        h(
          "a",
          { href: pageUrl(name), "aria-current": name === page ? "page" : undefined },
          t(title),
        ),
      ),
    ),
    failed && [
      h("h1", {}, t("help")),
      h("p", { class: "error", role: "alert" }, t("guideNotLoaded")),
    ],
    h("article", { ref: article, class: "markdown", lang: "en", hidden: failed }),
  );
}
