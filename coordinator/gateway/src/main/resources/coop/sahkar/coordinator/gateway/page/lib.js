// Typed exports for the third-party libraries, which are loaded as plain scripts.

const globals = /** @type {any} */ (globalThis);

/** @type {typeof import("preact")} */
const preact = globals.preact;
/** @type {typeof import("preact/hooks")} */
const hooks = globals.preactHooks;

export const { h, render } = preact;
export const { useEffect, useLayoutEffect, useMemo, useRef, useState } = hooks;

/** @type {typeof import("marked").Marked} */
export const Marked = globals.marked.Marked;
/** @type {typeof import("marked").Tokenizer} */
export const Tokenizer = globals.marked.Tokenizer;
/** @type {import("dompurify").DOMPurify} */
export const purify = globals.DOMPurify;

/** @typedef {import("preact").ComponentChildren} Children */

const HTML_ENTITIES = { "&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&quot;", "'": "&#39;" };

/** @param {string} text */
export function escapeHtml(text) {
  return text.replace(
    /[&<>"']/g,
    (character) => HTML_ENTITIES[/** @type {keyof typeof HTML_ENTITIES} */ (character)],
  );
}

/** A `ref` callback that moves keyboard focus to an element when it appears. */
export function focusOnMount(/** @type {HTMLElement | null} */ element) {
  element?.focus();
}

/** Allows only our own files to be loaded as scripts, in browsers that enforce Trusted Types. */
const trustedTypesPolicy = globals.trustedTypes?.createPolicy("sahkar", {
  createScriptURL: (/** @type {string} */ name) => new URL(name, import.meta.url).href,
});

/**
 * The part of the highlight.js API that we use.
 * @typedef {object} Highlighter
 * @property {(name: string) => unknown} getLanguage
 * @property {(code: string, options: { language: string }) => { value: string }} highlight
 */

/**
 * The part of the KaTeX API that we use.
 * @typedef {object} Typesetter
 * @property {(formula: string, element: Element, options: object) => void} render
 */

/**
 * Loads a library on first use: each is as large as all the other scripts together.
 * @template T
 * @param {string} name the file name
 * @param {string} variable the global variable that the file defines
 * @returns {() => Promise<T>}
 */
function lazyLibrary(name, variable) {
  /** @type {Promise<T> | undefined} */
  let library;
  return () => {
    library ??= new Promise((resolve, reject) => {
      const script = document.createElement("script");
      script.onload = () => resolve(globals[variable]);
      script.onerror = reject;
      script.src = trustedTypesPolicy?.createScriptURL(name) ?? new URL(name, import.meta.url).href;
      document.head.append(script);
    });
    return library;
  };
}

/** @type {() => Promise<Highlighter>} */
export const loadHighlighter = lazyLibrary("./highlight.js", "hljs");

/** @type {() => Promise<Typesetter>} */
export const loadTypesetter = lazyLibrary("./katex.js", "katex");
