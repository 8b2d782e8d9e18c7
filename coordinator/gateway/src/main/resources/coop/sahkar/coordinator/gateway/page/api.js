// The HTTP client for the coordinator that served the page.

import { isStored, loadSetting, saveSetting } from "./settings.js";

const API_KEY_STORAGE_KEY = "sahkar.key";

/** An idle coordinator sends keep-alives far more often than this. */
const READ_TIMEOUT_MILLIS = 60_000;

/** The API key that this browser sends; empty if there is none. */
export function getApiKey() {
  return loadSetting(API_KEY_STORAGE_KEY);
}

/** False if closing the page signs this browser out. */
export function isApiKeyStored() {
  return isStored(API_KEY_STORAGE_KEY);
}

/** @param {string} text */
export function setApiKey(text) {
  saveSetting(API_KEY_STORAGE_KEY, text.trim());
  dispatchEvent(new Event("sahkar-key-set"));
}

// Another tab has signed in or out.
addEventListener("storage", ({ key }) => {
  if (key === API_KEY_STORAGE_KEY) {
    dispatchEvent(new Event("sahkar-key-set"));
  }
});

/** Forgets this browser's API key. */
export function signOut() {
  setApiKey("");
}

/** An error response from the coordinator, with its message. */
export class ApiError extends Error {
  /**
   * @param {number} status
   * @param {{ message: string, code?: string | null }} error
   */
  constructor(status, { message, code = null }) {
    super(message);
    this.status = status;
    /** The error code, which does not depend on language or wording. */
    this.code = code;
    /** When to try again, in Unix milliseconds; 0 if the response does not say. */
    this.retryAt = 0;
  }

  /** @param {Response} response */
  static async of(response) {
    const body = await response.json().catch(() => null);
    const error = new ApiError(
      response.status,
      body?.error ?? { message: `HTTP ${response.status}` },
    );
    const seconds = Number(response.headers.get("retry-after"));
    error.retryAt = seconds > 0 ? Date.now() + 1000 * seconds : 0;
    return error;
  }
}

/**
 * @param {string} path without a leading slash
 * @param {RequestInit} [options]
 */
export async function apiFetch(path, options = {}) {
  const headers = new Headers(options.headers);
  if (getApiKey() && !headers.has("authorization")) {
    headers.set("authorization", `Bearer ${getApiKey()}`);
  }
  const response = await fetch(path, { ...options, headers });
  if (!response.ok) {
    throw await ApiError.of(response);
  }
  return response;
}

/**
 * @param {string} path
 * @returns {Promise<any>}
 */
export async function getJson(path) {
  return (await apiFetch(path)).json();
}

/**
 * Whether an API key is valid. Returns true if that cannot be checked right now.
 * @param {string} text
 */
export async function isValidKey(text) {
  if (!/^[!-~]+$/.test(text)) {
    return false; // not a legal header value
  }
  try {
    const headers = { authorization: `Bearer ${text}` };
    return (await (await apiFetch("v1/account", { headers })).json()).role !== null;
  } catch (error) {
    return !(error instanceof ApiError && error.status === 401);
  }
}

/**
 * @param {"POST" | "DELETE"} method
 * @param {string} path
 * @param {object} [body]
 * @returns {Promise<any>}
 */
export async function sendJson(method, path, body) {
  const headers = { "content-type": "application/json" };
  return (await apiFetch(path, { method, headers, body: body && JSON.stringify(body) })).json();
}

/**
 * Posts without this browser's API key, which may have been revoked.
 * @param {string} path
 * @param {object} body
 */
export async function postAnonymously(path, body) {
  const headers = { "content-type": "application/json" };
  const response = await fetch(path, { method: "POST", headers, body: JSON.stringify(body) });
  if (!response.ok) {
    throw await ApiError.of(response);
  }
  return response.json();
}

/**
 * Adds an operator's reason for the public record to a path.
 * @param {string} path
 * @param {string} reason
 */
export function withReason(path, reason) {
  return reason.trim() ? `${path}?reason=${encodeURIComponent(reason.trim())}` : path;
}

/**
 * Reads the next chunk. A connection can drop silently, and a live coordinator always sends
 * something within the timeout.
 * @param {ReadableStreamDefaultReader<Uint8Array>} reader
 */
async function readWithTimeout(reader) {
  let timedOut = false;
  const timer = setTimeout(() => {
    timedOut = true;
    reader.cancel();
  }, READ_TIMEOUT_MILLIS);
  const chunk = await reader.read().finally(() => clearTimeout(timer));
  if (timedOut) {
    throw new Error("the coordinator fell silent");
  }
  return chunk;
}

/**
 * Reads server-sent events until the stream ends. Lines may be of any length.
 * @param {string} path
 * @param {RequestInit} options
 * @param {(data: string) => void} onData
 */
export async function streamEvents(path, options, onData) {
  const response = await apiFetch(path, options);
  const reader = /** @type {ReadableStream<Uint8Array>} */ (response.body).getReader();
  const decoder = new TextDecoder();
  /** @type {string[]} */
  let partialLine = [];
  for (
    let chunk = await readWithTimeout(reader);
    !chunk.done;
    chunk = await readWithTimeout(reader)
  ) {
    const lines = decoder.decode(chunk.value, { stream: true }).split("\n");
    for (const line of lines.slice(0, -1)) {
      partialLine.push(line);
      const fullLine = partialLine.join("");
      partialLine = [];
      if (fullLine.startsWith("data: ")) {
        onData(fullLine.slice(6));
      }
    }
    partialLine.push(lines[lines.length - 1]);
  }
}
