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

/** This many characters of a line show which kind of block it starts. */
const MAX_MARKER_CHARS = 80;

class IncrementalRenderer {
  /** @param {HTMLElement} container */
  constructor(container) {
    this.container = container;
    this.text = "";
    /** The number of characters of `text` whose rendering is final. */
    this.renderedChars = 0;
    /** Whether the text was treated as complete. Another tab may still append to it. */
    this.complete = false;
    /** Whether the text has a block that is too long to parse. */
    this.oversized = false;
    /** The DOM nodes of the last, unfinished block. @type {ChildNode[]} */
    this.pendingNodes = [];
  }

  /** Discards everything rendered so far. */
  reset() {
    this.container.replaceChildren();
    this.renderedChars = 0;
    this.oversized = false;
    this.pendingNodes = [];
  }

  /**
   * Updates the DOM to show the given text.
   * @param {string} markdown
   * @param {boolean} streaming whether more text may arrive
   */
  update(markdown, streaming) {
    const text = escapeBidiControls(markdown).replace(/\r\n?/g, "\n");
    if (!text.startsWith(this.text) || (this.complete && text !== this.text)) {
      this.reset();
    }
    this.text = text;
    this.complete = !streaming;
    for (const node of this.pendingNodes) {
      node.remove();
    }
    this.pendingNodes = [];
    while (!this.oversized && text.length - this.renderedChars > MAX_BLOCK_CHARS) {
      const tokens = parseBlocks(
        text.slice(this.renderedChars, this.renderedChars + MAX_BLOCK_CHARS),
      );
      this.oversized = this.renderCompleteBlocks(tokens, true).length === tokens.length;
    }
    if (this.oversized) {
      this.renderPlainText(text.slice(this.renderedChars), streaming);
    } else {
      this.pendingNodes = this.append(
        renderBlocks(
          this.renderCompleteBlocks(parseBlocks(text.slice(this.renderedChars)), streaming),
        ),
      );
    }
  }

  /**
   * Renders the complete blocks.
   * @param {import("./markdown.js").Token[]} tokens
   * @param {boolean} lastMayGrow whether the last block may still be incomplete
   * @returns the tokens that were not rendered
   */
  renderCompleteBlocks(tokens, lastMayGrow) {
    const count = lastMayGrow ? this.countComplete(tokens) : tokens.length;
    const complete = tokens.slice(0, count);
    this.append(renderBlocks(complete));
    this.renderedChars += complete.reduce((sum, token) => sum + token.raw.length, 0);
    return tokens.slice(count);
  }

  /**
   * Counts the leading tokens that later text cannot change. An unfinished line may yet turn out to
   * continue the block before it. Marked's `raw` is not always the source, so it is compared.
   * @param {import("./markdown.js").Token[]} tokens
   */
  countComplete(tokens) {
    let [count, offset] = [0, this.renderedChars];
    for (const [index, { type, raw }] of tokens.entries()) {
      if (type !== "space" && (raw.length > MAX_MARKER_CHARS || this.text.includes("\n", offset))) {
        count = index;
      }
      if (!this.text.startsWith(raw, offset)) {
        break;
      }
      offset += raw.length;
    }
    return count;
  }

  /** @param {DocumentFragment} fragment */
  append(fragment) {
    for (const block of fragment.querySelectorAll(".code")) {
      addCopyButton(block);
    }
    for (const table of fragment.querySelectorAll("table")) {
      const wrapper = document.createElement("div");
      wrapper.className = "scroll-x";
      wrapper.dir = "auto";
      wrapper.tabIndex = 0;
      table.replaceWith(wrapper);
      wrapper.append(table);
    }
    const added = [...fragment.childNodes];
    this.container.append(fragment);
    return added;
  }

  /**
   * Renders a block that is too long to parse, and everything after it, as plain text, in chunks
   * that the browser lays out separately.
   * @param {string} rest
   * @param {boolean} streaming
   */
  renderPlainText(rest, streaming) {
    this.oversized = true;
    let from = 0;
    while (rest.length - from > MAX_BLOCK_CHARS) {
      const splitsSurrogatePair = /[\ud800-\udbff]/.test(rest[from + MAX_BLOCK_CHARS - 1]);
      const end = from + MAX_BLOCK_CHARS - (splitsSurrogatePair ? 1 : 0);
      this.appendChunk(rest.slice(from, end));
      from = end;
    }
    const lastChunk = this.appendChunk(rest.slice(from));
    if (streaming) {
      this.pendingNodes = [lastChunk];
      this.renderedChars += from;
    } else {
      this.renderedChars += rest.length;
    }
  }

  /** Appends one chunk of plain text. @param {string} text */
  appendChunk(text) {
    const chunk = document.createElement("div");
    chunk.className = "plain";
    chunk.textContent = text;
    this.container.append(chunk);
    return chunk;
  }
}

/** @param {Element} block a code block, below its toolbar */
function addCopyButton(block) {
  const pre = /** @type {HTMLElement} */ (block.lastElementChild);
  pre.tabIndex = 0;
  const button = document.createElement("button");
  button.type = "button";
  button.textContent = t("copy");
  button.onclick = () => copyToClipboard(pre.textContent ?? "", button);
  block.firstElementChild?.append(button);
}

/** @param {HTMLElement} container */
async function highlightCode(container) {
  const codeElements = [
    ...container.querySelectorAll("pre > code[class*=language-]:not(.highlighted)"),
  ];
  if (codeElements.length === 0) {
    return;
  }
  const highlighter = await loadHighlighter();
  for (const code of codeElements) {
    const language = /language-([\w+#-]+)/.exec(code.className)?.[1] ?? "";
    const text = code.textContent ?? "";
    code.classList.add("highlighted");
    if (highlighter.getLanguage(language) && text.length <= MAX_HIGHLIGHT_CHARS) {
      code.replaceChildren(sanitize(highlighter.highlight(text, { language }).value));
    }
  }
}

/**
 * The body of a response.
 * @param {{ text: string, streaming: boolean }} props
 */
export function ResponseBody({ text, streaming }) {
  const containerRef = useRef(/** @type {HTMLDivElement | null} */ (null));
  const rendererRef = useRef(/** @type {IncrementalRenderer | null} */ (null));
  useLayoutEffect(() => {
    rendererRef.current ??= new IncrementalRenderer(
      /** @type {HTMLDivElement} */ (containerRef.current),
    );
    rendererRef.current.update(text, streaming);
    typeset(rendererRef.current.container).catch(() => {});
  }, [text, streaming]);
  useEffect(() => {
    if (!streaming && containerRef.current) {
      highlightCode(containerRef.current).catch(() => {});
    }
  }, [text, streaming]);
  return h("div", { class: "markdown", ref: containerRef });
}
