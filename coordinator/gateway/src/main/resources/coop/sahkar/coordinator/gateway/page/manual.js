// Loads and searches the manual, which the coordinator serves as the Markdown files of its release.

import { escapeHtml, Marked } from "./lib.js";
import { sanitize } from "./markdown.js";

/** The page that links to all others. */
export const INDEX_PAGE = "index";

/** Words of a question that nearly every section has. */
const FILLER = /^(?:[a-z]{1,2}|and|are|can|does|for|how|the|what|why|with)$/;

const MAX_RESULTS = 20;
const EXCERPT_CHARS = 200;
const EXCERPT_LEAD_CHARS = 60;

/** A word in a heading counts like this many in the text. */
const HEADING_WEIGHT = 10;

/** The guides are written for newcomers, so they rank above the reference. */
const GUIDE_WEIGHT = 2;

/** @typedef {{ page: string, url: string, title: string, heading: string, text: string }} Section */

/** The address that the manual's examples use for a pool. */
const EXAMPLE_POOL = "https://pool.example.org";

/** A page that is served, by its path in the repository. The internals are not. */
const SERVED_PAGE = /^\/docs\/((?:guides\/)?[a-z-]+)\.md$/;

/** @param {string} page @param {string} [fragment] */
export function pageUrl(page, fragment = "") {
  return new URL(`help?page=${page}${fragment}`, location.href).href;
}

/**
 * Returns where a link of a page leads; null if its target is only in the repository.
 * @param {string} page
 * @param {string} href
 */
function linkTarget(page, href) {
  const url = URL.parse(href, `file:///docs/${page}.md`);
  if (url?.protocol !== "file:") {
    return url && href; // an example such as https://HOST:PORT is no address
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
  for (const link of fragment.querySelectorAll("a")) {
    if (!link.href.startsWith(pageUrl(""))) {
      link.target = "_blank"; // leaving the page would end a running response
    }
  }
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
export async function fetchPage(page) {
  const response = await fetch(`page/manual/${encodeURIComponent(page.replace("/", "."))}.md`);
  if (!response.ok) {
    throw new Error(`status ${response.status}`);
  }
  return renderPage(page, await response.text());
}

/** Splits a page at its headings. @param {string} page @returns {Promise<Section[]>} */
async function fetchSections(page) {
  const content = await fetchPage(page);
  const title = content.querySelector("h1")?.textContent ?? page;
  /** @type {Section[]} */
  const sections = [];
  for (const block of content.children) {
    const text = (block.textContent ?? "").replace(/\s+/g, " ");
    if (block.matches("h1, h2, h3") || sections.length === 0) {
      const url = pageUrl(page, block.id && `#${block.id}`);
      sections.push({ page, url, title, heading: text, text: "" });
    } else {
      sections[sections.length - 1].text += `${text} `;
    }
  }
  return sections;
}

async function fetchAllSections() {
  const links = (await fetchPage(INDEX_PAGE)).querySelectorAll("a");
  const pages = new Set(
    [...links].flatMap((link) => new URL(link.href).searchParams.getAll("page")),
  );
  return (await Promise.all([...pages].map(fetchSections))).flat();
}

/** @type {Promise<Section[]> | undefined} */
let allSections;

/** Zero unless the section has most of the words. @param {Section} section @param {string[]} words */
function score({ page, title, heading, text }, words) {
  const count = (/** @type {string} */ where, /** @type {string} */ word) =>
    where.toLowerCase().split(word).length - 1;
  const scores = words.map(
    (word) =>
      HEADING_WEIGHT * count(heading, word) + count(title, word) + Math.log2(1 + count(text, word)),
  );
  const share = scores.filter((one) => one > 0).length / words.length;
  const total = share > 0.5 ? share ** 2 * scores.reduce((sum, one) => sum + one, 0) : 0;
  return page.startsWith("guides/") ? GUIDE_WEIGHT * total : total;
}

/** @param {string} text @param {string[]} words */
function excerpt(text, words) {
  const lower = text.toLowerCase();
  const match = words.map((word) => lower.indexOf(word)).find((index) => index >= 0) ?? 0;
  const start = text.lastIndexOf(" ", Math.max(0, match - EXCERPT_LEAD_CHARS)) + 1;
  const end = start + EXCERPT_CHARS;
  return `${start > 0 ? "… " : ""}${text.slice(start, end)}${end < text.length ? " …" : ""}`;
}

/**
 * Returns the sections that match a query, best first, each with an excerpt as its text.
 * The first search downloads the whole manual.
 * @param {string} query
 */
export async function searchManual(query) {
  allSections ??= fetchAllSections().catch((error) => {
    allSections = undefined;
    throw error;
  });
  const typed = query.toLowerCase().match(/[\p{L}\p{M}\p{N}]+(?:[._-][\p{L}\p{N}]+)*/gu) ?? [];
  const words = typed.filter((word) => typed.length === 1 || !FILLER.test(word));
  return (await allSections)
    .map((section) => ({ section, points: score(section, words) }))
    .filter(({ points }) => points > 0)
    .sort((a, b) => b.points - a.points)
    .slice(0, MAX_RESULTS)
    .map(({ section }) => ({ ...section, text: excerpt(section.text, words) }));
}
