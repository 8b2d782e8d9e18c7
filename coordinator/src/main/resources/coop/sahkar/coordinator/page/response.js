// Renders a streaming Markdown response. Complete blocks are rendered once; only the last block is
// re-rendered for each delta, so an update costs the same however long the response is.

import { typeset } from "./formulas.js";
import { copyToClipboard, t } from "./i18n.js";
import { h, loadHighlighter, useEffect, useLayoutEffect, useRef } from "./lib.js";
import {
  escapeBidiControls,
  MAX_BLOCK_CHARS,
  parseBlocks,
  renderBlocks,
  sanitize,
} from "./markdown.js";

const MAX_HIGHLIGHT_CHARS = 20_000;

class IncrementalRenderer {
  /** @param {HTMLElement} container */
  constructor(container) {
    this.place = container;
    this.text = "";
    /** The number of characters of `text` whose rendering is final. */
    this.done = 0;
    /** Whether the text was treated as complete. Another tab may still append to it. */
    this.complete = false;
    /** Whether the text has a block that is too long to parse. */
    this.long = false;
    /** The DOM nodes of the last, unfinished block. @type {ChildNode[]} */
    this.last = [];
  }

  /** Discards everything rendered so far. */
  begin() {
    this.place.replaceChildren();
    this.done = 0;
    this.long = false;
    this.last = [];
  }

  /**
   * Updates the DOM to show the given text.
   * @param {string} markdown
   * @param {boolean} streaming whether more text may arrive
   */
  show(markdown, streaming) {
    const text = escapeBidiControls(markdown).replace(/\r\n?/g, "\n");
    if (!text.startsWith(this.text) || (this.complete && text !== this.text)) {
      this.begin();
    }
    this.text = text;
    this.complete = !streaming;
    for (const node of this.last) {
      node.remove();
    }
    this.last = [];
    while (!this.long && text.length - this.done > MAX_BLOCK_CHARS) {
      const tokens = parseBlocks(text.slice(this.done, this.done + MAX_BLOCK_CHARS));
      this.long = this.draw(tokens, true).length === tokens.length;
    }
    if (this.long) {
      this.plain(text.slice(this.done), streaming);
    } else {
      this.last = this.add(renderBlocks(this.draw(parseBlocks(text.slice(this.done)), streaming)));
    }
  }

  /**
   * Renders the complete blocks.
   * @param {import("./markdown.js").Token[]} tokens
   * @param {boolean} lastMayGrow whether the last block may still be incomplete
   * @returns the tokens that were not rendered
   */
  draw(tokens, lastMayGrow) {
    const lastIndex = tokens.findLastIndex((token) => token.type !== "space");
    const completeCount = lastMayGrow ? Math.max(0, lastIndex) : tokens.length;
    this.add(renderBlocks(tokens.slice(0, completeCount)));
    this.done += tokens.slice(0, completeCount).reduce((sum, token) => sum + token.raw.length, 0);
    return tokens.slice(completeCount);
  }

  /** @param {DocumentFragment} fragment */
  add(fragment) {
    for (const code of fragment.querySelectorAll("pre > code")) {
      addCodeToolbar(/** @type {HTMLElement} */ (code));
    }
    for (const table of fragment.querySelectorAll("table")) {
      const wrapper = document.createElement("div");
      wrapper.className = "wide";
      wrapper.dir = "auto";
      wrapper.tabIndex = 0;
      table.replaceWith(wrapper);
      wrapper.append(table);
    }
    const added = [...fragment.childNodes];
    this.place.append(fragment);
    return added;
  }

  /**
   * Renders a block that is too long to parse, and everything after it, as plain text, in chunks
   * that the browser lays out separately.
   * @param {string} rest
   * @param {boolean} streaming
   */
  plain(rest, streaming) {
    this.long = true;
    let from = 0;
    while (rest.length - from > MAX_BLOCK_CHARS) {
      const splitsSurrogatePair = /[\ud800-\udbff]/.test(rest[from + MAX_BLOCK_CHARS - 1]);
      const end = from + MAX_BLOCK_CHARS - (splitsSurrogatePair ? 1 : 0);
      this.stretch(rest.slice(from, end));
      from = end;
    }
    const lastChunk = this.stretch(rest.slice(from));
    if (streaming) {
      this.last = [lastChunk];
      this.done += from;
    } else {
      this.done += rest.length;
    }
  }

  /** Appends one chunk of plain text. @param {string} text */
  stretch(text) {
    const chunk = document.createElement("div");
    chunk.className = "plain";
    chunk.textContent = text;
    this.place.append(chunk);
    return chunk;
  }
}

/**
 * Adds a toolbar above a code block, with its language and a copy button.
 * @param {HTMLElement} code
 */
function addCodeToolbar(code) {
  const language = /language-([\w+#-]+)/.exec(code.className)?.[1] ?? "";
  const bar = document.createElement("div");
  bar.className = "codebar";
  const label = document.createElement("span");
  label.textContent = language;
  const copyButton = document.createElement("button");
  copyButton.type = "button";
  copyButton.textContent = t("copy");
  copyButton.onclick = () => copyToClipboard(code.textContent ?? "", copyButton);
  bar.append(label, copyButton);
  const pre = /** @type {HTMLElement} */ (code.parentElement);
  pre.tabIndex = 0;
  const wrapper = document.createElement("div");
  wrapper.className = "code";
  pre.replaceWith(wrapper);
  wrapper.append(bar, pre);
}

/** @param {HTMLElement} container */
async function highlightCode(container) {
  const codeElements = [
    ...container.querySelectorAll("pre > code[class*=language-]:not(.coloured)"),
  ];
  if (codeElements.length === 0) {
    return;
  }
  const highlighter = await loadHighlighter();
  for (const code of codeElements) {
    const language = /language-([\w+#-]+)/.exec(code.className)?.[1] ?? "";
    const text = code.textContent ?? "";
    code.classList.add("coloured");
    if (highlighter.getLanguage(language) && text.length <= MAX_HIGHLIGHT_CHARS) {
      code.replaceChildren(sanitize(highlighter.highlight(text, { language }).value));
    }
  }
}

/**
 * The body of a response. `live` is true while it is streaming.
 * @param {{ text: string, live: boolean }} props
 */
export function Answer({ text, live }) {
  const containerRef = useRef(/** @type {HTMLDivElement | null} */ (null));
  const rendererRef = useRef(/** @type {IncrementalRenderer | null} */ (null));
  useLayoutEffect(() => {
    rendererRef.current ??= new IncrementalRenderer(
      /** @type {HTMLDivElement} */ (containerRef.current),
    );
    rendererRef.current.show(text, live);
    typeset(rendererRef.current.place).catch(() => {});
  }, [text, live]);
  useEffect(() => {
    if (!live && containerRef.current) {
      highlightCode(containerRef.current).catch(() => {});
    }
  }, [text, live]);
  return h("div", { class: "markdown", ref: containerRef });
}
