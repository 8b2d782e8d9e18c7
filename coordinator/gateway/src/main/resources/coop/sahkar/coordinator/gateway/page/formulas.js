// TeX formulas in a response, delimited by $…$, $$…$$, \(…\) or \[…\]. The source text is shown
// until KaTeX has loaded, and wherever KaTeX cannot parse it.

import { escapeHtml, loadTypesetter } from "./lib.js";

/**
 * A display formula. An unclosed one extends to the end of the text, so that its lines are not
 * parsed as lists; a blank line ends it, so that it cannot swallow the rest of the response. Like
 * the patterns below it has a maximum length, because a model may emit nothing but opening
 * delimiters.
 */
const BLOCK =
  /^ {0,3}(?:\$\$(?:[^$\n]|\$(?!\$)|\n(?![ \t]*\n)){1,4000}(?:\$\$|$)|\\\[(?:[^\\\n]|\\(?!\])|\n(?![ \t]*\n)){1,4000}(?:\\\]|$))[ \t]*(?:\n+|$)/;

/** MathML does not wrap, so a longer inline formula could widen the page. */
const MAX_UNSCROLLED_CHARS = 20;

const BLOCK_START = /^ {0,3}(?:\$\$|\\\[)/m;

/** An inline formula. Does not match the text between two prices or two shell variables. */
const INLINE =
  /^(?:\$\$[^$\n]{1,400}\$\$|\\\[(?:[^\\\n]|\\(?!\])|\n(?![ \t]*\n)){1,400}\\\]|\\\((?:[^\\\n]|\\(?!\))|\n(?![ \t]*\n)){1,400}\\\)|\$(?!\s)(?:\\.|[^$\\\n]){0,400}(?:\\.|[^$\\\s])\$(?![\w$]))/;

/**
 * @param {"equation" | "formula"} name
 * @param {"block" | "inline"} level
 * @param {RegExp} pattern
 * @param {(text: string) => number | undefined} start
 * @returns {import("marked").TokenizerAndRendererExtension}
 */
function extension(name, level, pattern, start) {
  return {
    name,
    level,
    start,
    tokenizer: (text) => {
      const match = pattern.exec(text);
      return match ? { type: name, raw: match[0] } : undefined;
    },
    renderer: ({ raw }) => {
      const html = `<span class="formula">${escapeHtml(raw.trim())}</span>`;
      return level === "block" ? `<p>${html}</p>` : html;
    },
  };
}

/** Extensions for Marked, which would otherwise parse a formula's characters as Markdown. */
export const formulaExtensions = [
  extension("equation", "block", BLOCK, (text) => {
    const index = text.search(BLOCK_START);
    return index >= 0 && BLOCK.test(text.slice(index)) ? index : undefined;
  }),
  // Marked's text tokenizer already stops at a backslash.
  extension("formula", "inline", INLINE, (text) => {
    const index = text.indexOf("$");
    return index >= 0 ? index : undefined;
  }),
];

/** @param {import("./lib.js").Typesetter} typesetter @param {HTMLElement} element */
function typesetFormula(typesetter, element) {
  const [, delimiter, formula] =
    /^(\$\$?|\\[([])([\s\S]*?)(?:\$\$?|\\[)\]])$/.exec(element.textContent ?? "") ?? [];
  element.classList.add("typeset");
  if (!formula) {
    return;
  }
  const rendered = document.createElement("span");
  const displayMode = delimiter === "$$" || delimiter === "\\[";
  try {
    // In TeX, a percent sign would hide the rest of its line.
    const source = formula.replace(/(?<!\\)%/g, "\\%");
    typesetter.render(source, rendered, { displayMode, output: "mathml", strict: false });
  } catch {
    return; // leave the source text
  }
  element.replaceChildren(rendered);
  if (displayMode || formula.length > MAX_UNSCROLLED_CHARS) {
    element.classList.add(displayMode ? "scroll-x" : "long");
    element.tabIndex = 0;
  }
}

/** @type {import("./lib.js").Typesetter | undefined} */
let katex;

/**
 * Typesets the formulas in a response: synchronously, once KaTeX has loaded.
 * @param {HTMLElement} container
 */
export async function typeset(container) {
  /** @type {NodeListOf<HTMLElement>} */
  const elements = container.querySelectorAll(".formula:not(.typeset)");
  if (elements.length > 0) {
    katex ??= await loadTypesetter();
    for (const formula of elements) {
      typesetFormula(katex, formula);
    }
  }
}
