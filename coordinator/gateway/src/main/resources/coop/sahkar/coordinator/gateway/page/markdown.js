// Renders model output as HTML that cannot run scripts or load resources. HTML tags in the output
// are escaped, with a few exceptions.

import { formulaExtensions } from "./formulas.js";
import { escapeHtml, Marked, purify } from "./lib.js";

/** A longer block is shown as plain text, because parsing it would freeze the page. */
export const MAX_BLOCK_CHARS = 20_000;

/** Tags that have no Markdown equivalent and that models use in tables and formulas. */
const HARMLESS_TAG = /^<\/?(?:br|kbd|sub|sup) ?\/?>$/i;

const marked = new Marked({
  gfm: true,
  breaks: true,
  extensions: formulaExtensions,
  renderer: {
    html: ({ text }) => (HARMLESS_TAG.test(text) ? text : escapeHtml(text)),
    image: ({ href, text }) => `<a href="${escapeHtml(href)}">${escapeHtml(text || href)}</a>`,
    checkbox: ({ checked }) => (checked ? "☑ " : "☐ "),
  },
});

const SANITIZER_CONFIG = {
  ALLOWED_TAGS:
    "a b blockquote br code del em h1 h2 h3 h4 h5 h6 hr i kbd li ol p pre span strong sub sup table tbody td th thead tr ul".split(
      " ",
    ),
  ALLOWED_ATTR: ["align", "class", "href", "start"],
  ALLOWED_URI_REGEXP: /^(?:https?|mailto):/i,
  ADD_URI_SAFE_ATTR: ["align", "start"],
  ALLOW_DATA_ATTR: false,
  ALLOW_ARIA_ATTR: false,
  RETURN_DOM_FRAGMENT: true,
};

/**
 * Makes bidirectional control characters visible: they could make code read differently from how it
 * runs.
 * @param {string} text
 */
export function escapeBidiControls(text) {
  return text.replace(
    /[\u202a-\u202e\u2066-\u2069]/g,
    (character) => `⟨U+${character.charCodeAt(0).toString(16).toUpperCase()}⟩`,
  );
}

/** @param {string} html @returns {DocumentFragment} */
export function sanitize(html) {
  return /** @type {any} */ (purify.sanitize(html, SANITIZER_CONFIG));
}

/** @typedef {{ raw: string, type: string }} Token */

/**
 * @param {string} text
 * @returns {Token[]}
 */
export function parseBlocks(text) {
  return /** @type {any} */ (marked.lexer(text));
}

/**
 * @param {Token[]} tokens
 */
export function renderBlocks(tokens) {
  const fragment = sanitize(marked.parser(/** @type {any} */ (tokens)));
  for (const link of fragment.querySelectorAll("a")) {
    link.target = "_blank";
    link.rel = "noopener noreferrer nofollow";
  }
  // Set per block, not per item or cell: a list or table has one direction, including its markers
  // and columns.
  for (const block of fragment.children) {
    if (!block.matches("pre, table")) {
      block.setAttribute("dir", "auto");
    }
  }
  return fragment;
}
