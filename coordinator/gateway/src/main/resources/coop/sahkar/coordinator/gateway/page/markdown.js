// Renders model output as HTML that cannot run scripts or load resources. Markdown drops or changes
// text in many places, since it was made for authors who see a preview. Each rule below keeps what
// the model wrote: tags, entities and anything else that is not plain formatting stay text.

import { formulaExtensions } from "./formulas.js";
import { escapeHtml, Marked, purify, Tokenizer } from "./lib.js";

/** A longer block is shown as plain text, because parsing it would freeze the page. */
export const MAX_BLOCK_CHARS = 20_000;

const LINK_SCHEME = /^(?:https?|mailto):/i;

/** The end of unfenced HTML: a blank line, or a fence. */
const HTML_END = /\n(?:[ \t]*\n| {0,3}(?:```|~~~))/;

/** From the first backslash of a path or a pattern, as in `C:\logs\*.txt` and `\d+\.\d+`. */
const PATH = /^\\[\\.\p{L}\p{N}][^\s`$]*/u;

/** A backslash before any other character is text. */
const DELIMITER = /[*_`$#[\]|~]/;

const CELL_SEPARATOR = /(?<!\\)\|/g;

/** @param {string} raw @returns {import("marked").Tokens.Text} */
function literal(raw) {
  return { type: "text", raw, text: raw };
}

/** A block that is shown as it is. @param {string} raw @returns {import("marked").Tokens.HTML} */
function verbatim(raw) {
  return { type: "html", raw, text: raw, block: true, pre: true };
}

/**
 * Escapes the bars of a row that has more cells than its table, which would drop the surplus.
 * @param {string} row
 * @param {number} columns
 */
function fitRow(row, columns) {
  const inner = row.trim().replace(/^\||(?<!\\)\|$/g, "");
  if (inner.split(CELL_SEPARATOR).length <= columns) {
    return row;
  }
  const cells = inner
    .replace(/`[^`]+`/g, (code) => code.replace(CELL_SEPARATOR, "\\|"))
    .split(CELL_SEPARATOR);
  return `|${[...cells.slice(0, columns - 1), cells.slice(columns - 1).join("\\|")].join("|")} |`;
}

/** A rule returns false to apply Marked's own, and undefined for no match. @type {import("marked").TokenizerObject} */
const tokenizer = {
  def: () => undefined,
  tag: () => undefined,
  html(text) {
    const html = this.rules.block.html.exec(text)?.[0];
    return html ? verbatim(html.split(HTML_END, 1)[0].trimEnd()) : undefined;
  },
  // A year or an amount is not the number of an item.
  list: (text) => (/^ {0,3}\d{4}/.test(text) ? undefined : false),
  table(text) {
    const raw = this.rules.block.table.exec(text)?.[0];
    if (!raw) {
      return undefined;
    }
    const [header, rule, ...rows] = raw.split("\n");
    const columns = rule.match(/-+/g)?.length ?? 1;
    const fitted = [header, rule, ...rows.map((row) => fitRow(row, columns))].join("\n");
    const table = Tokenizer.prototype.table.call(this, fitted);
    return table && { ...table, raw };
  },
  escape(text) {
    const path = PATH.exec(text)?.[0];
    return path ? { type: "escape", raw: path, text: path } : false;
  },
  // "~5 to ~10" is not struck out.
  del: (text) => (text.startsWith("~~") ? false : undefined),
  emStrong(text, _, previous = "") {
    // Products and powers, as in 2*x*y and x**2, and names such as __init__.
    const operator = /[A-Za-z0-9)]/.test(previous) && /^\*+(?=[A-Za-z0-9(])/.exec(text);
    const match = operator || /^__[a-z][a-z0-9_]*__/.exec(text);
    return match ? /** @type {any} */ (literal(match[0])) : false;
  },
};

/**
 * What looks like a link is often code, as in `handlers[0](event)` and `<std::string>`.
 * @param {import("marked").Tokens.Link | import("marked").Tokens.Image} token
 * @param {import("marked").Parser} parser
 */
function renderLink({ raw, href, title, tokens }, parser) {
  if (!LINK_SCHEME.test(href) || title) {
    return escapeHtml(raw);
  }
  const text = /^!?\[/.test(raw) ? parser.parseInline(tokens).trim() : escapeHtml(raw);
  return `<a href="${escapeHtml(href)}">${text || escapeHtml(href)}</a>`;
}

/** @type {import("marked").RendererObject} */
const renderer = {
  html: ({ text }) => `<p class="verbatim">${escapeHtml(text)}</p>`,
  text(token) {
    if (token.type === "escape") {
      return escapeHtml(DELIMITER.test(token.text) ? token.text : token.raw);
    }
    return token.tokens ? this.parser.parseInline(token.tokens) : escapeHtml(token.raw);
  },
  link(token) {
    return renderLink(token, this.parser);
  },
  image(token) {
    return renderLink(token, this.parser);
  },
  checkbox: ({ checked }) => (checked ? "☑ " : "☐ "),
  listitem({ raw, tokens }) {
    const number = /^\s*(\d+)/.exec(raw)?.[1];
    return `<li${number ? ` value="${number}"` : ""}>${this.parser.parse(tokens)}</li>`;
  },
  code({ text, lang = "" }) {
    const language = /^[\w+#-]+/.exec(lang)?.[0];
    const bar = `<div class="codebar"><span>${escapeHtml(lang)}</span></div>`;
    const code = `<code${language ? ` class="language-${language}"` : ""}>${escapeHtml(text.replace(/\n$/, ""))}\n</code>`;
    return `<div class="code">${bar}<pre>${code}</pre></div>`;
  },
};

const marked = new Marked({
  gfm: true,
  breaks: true,
  extensions: formulaExtensions,
  tokenizer,
  renderer,
});

const SANITIZER_CONFIG = {
  ALLOWED_TAGS:
    "a blockquote br code del div em h1 h2 h3 h4 h5 h6 hr li ol p pre span strong table tbody td th thead tr ul".split(
      " ",
    ),
  ALLOWED_ATTR: ["align", "class", "href", "start", "value"],
  ALLOWED_URI_REGEXP: LINK_SCHEME,
  ADD_URI_SAFE_ATTR: ["align", "start", "value"],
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
  try {
    return marked.lexer(text);
  } catch {
    return [verbatim(text)]; // nested too deeply for the stack
  }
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
    if (!block.matches(".code, table")) {
      block.setAttribute("dir", "auto");
    }
  }
  return fragment;
}
