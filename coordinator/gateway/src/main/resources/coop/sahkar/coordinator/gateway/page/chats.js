// The user's chats. They are stored in this browser's IndexedDB and leave it only when the user
// exports them to a file. The field names of Chat and Message are part of both formats.

import { awaitRequest, openDatabase } from "./database.js";

/**
 * A pipeline stage: a machine and its range of layers, [first, end).
 * @typedef {{ machine: string, blocks: [number, number] }} Stage
 */

/**
 * @typedef {object} Message
 * @property {"user" | "assistant"} role
 * @property {string} text
 * @property {string[]} [images] the images of a user message, as data URLs
 * @property {string} [thought] the model's reasoning
 * @property {string} [model] the name of the model that generated the response
 * @property {string} [responseId] the completion's id, with which it is reported
 * @property {number} [startedAt] Unix time in milliseconds
 * @property {boolean} [guests] whether a guest's machine took part
 * @property {boolean} [ownWeights] whether a donor's own copy of the weights took part
 * @property {Stage[]} [route] the stages that generate the response
 * @property {{ machine: string, heir: string, first: number }[]} [lost] machines that were replaced
 *     during generation, each with its replacement (`heir`) and the replacement's first layer
 * @property {number} [tokens] the number of completion tokens
 * @property {number} [millis] the time from the first delta to the last
 * @property {"open" | "stopped" | "length" | "broken" | "failed"} [ended] the finish reason;
 *     unset if the model ended the response. It is "open" while streaming, so a response that was
 *     interrupted by closing the page is later shown as incomplete
 * @property {string} [problem] the coordinator's error message
 * @property {string | null} [code] the coordinator's error code
 * @property {number} [retryAt] when a limit allows the next request, in Unix milliseconds
 * @property {Failure} [retry] why the last attempt at another version failed
 * @property {Message[][]} [branches] the other versions, each with the messages that follow it
 * @property {number} [version] this version's place among them
 */

/** @typedef {Pick<Message, "ended" | "problem" | "code" | "retryAt">} Failure
 */

/**
 * @typedef {object} Chat
 * @property {string} id
 * @property {string} [owner] the account's id; none for a visitor's chat
 * @property {string} title
 * @property {string} model
 * @property {string} system
 * @property {string} [reasoning] see `reasoningOf`
 * @property {number} changed Unix time in milliseconds
 * @property {Message[]} messages
 */

const FORMAT = "sahkar-chats-1";
const MAX_TITLE_CHARS = 60;
const SAVE_DELAY_MILLIS = 500;

/**
 * Whether a chat's model reasons; empty for its default. Older releases stored `quick` for off.
 * @param {any} chat
 * @returns {"on" | "off" | ""}
 */
export function reasoningOf(chat) {
  const choice = chat?.reasoning ?? (chat?.quick === true ? "off" : "");
  return choice === "on" || choice === "off" ? choice : "";
}

/** Avoids `crypto.randomUUID`, which is unavailable on pages served over plain HTTP. */
export function newId() {
  return [...crypto.getRandomValues(new Uint8Array(12))]
    .map((byte) => byte.toString(16).padStart(2, "0"))
    .join("");
}

/** @param {Chat} a @param {Chat} b */
function newestFirst(a, b) {
  return b.changed - a.changed;
}

/**
 * Requests in flight, by chat id. `status` is the status text shown to the user, and `prefill` is
 * the processed fraction of the prompt during prefill.
 * @type {Map<string, { controller: AbortController, status: string, prefill?: number }>}
 */
export const activeRequests = new Map();

class ChatStore {
  constructor() {
    /** Those of all owners, newest first. @type {Chat[]} */
    this.stored = [];
    /** The id of the account whose chats are shown; empty for a visitor. */
    this.owner = "";
    /** Whether chats are being persisted. */
    this.persistent = true;
    /** @type {Set<() => void>} */
    this.listeners = new Set();
    /** @type {Set<string>} */
    this.unsaved = new Set();
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    this.saveTimer = undefined;
    /** @type {IDBDatabase | undefined} */
    this.database = undefined;
    /** Notifies this browser's other tabs of changed chats. @type {BroadcastChannel | undefined} */
    this.channel = undefined;
  }

  async load() {
    try {
      this.database = await openDatabase("sahkar", "chats");
      const store = this.database.transaction("chats").objectStore("chats");
      const stored = /** @type {Chat[]} */ (await awaitRequest(store.getAll()));
      this.stored = stored
        .map((chat) => ({ ...chat, changed: pastTimeOrNow(chat.changed) }))
        .sort(newestFirst);
      this.channel = new BroadcastChannel("sahkar-chats");
      this.channel.onmessage = (event) => this.applyRemoteChanges(event.data);
    } catch {
      this.persistent = false;
    }
    addEventListener("pagehide", () => this.save());
    this.notifyListeners();
  }

  /** The chats that are shown, newest first. */
  get all() {
    return this.stored.filter(({ owner }) => !owner || owner === this.owner);
  }

  /** Shows an account's chats, to which a visitor's belong from now on. @param {string} owner */
  setOwner(owner) {
    this.owner = owner;
    for (const chat of this.all.filter((one) => owner && !one.owner)) {
      this.put(chat);
    }
    this.notifyListeners();
  }

  notifyListeners() {
    for (const listener of this.listeners) {
      listener();
    }
  }

  /** @param {string} id */
  get(id) {
    return this.all.find((chat) => chat.id === id);
  }

  /** @param {Chat} chat */
  replace(chat) {
    const others = this.stored.filter((other) => other.id !== chat.id);
    this.stored = [chat, ...others].sort(newestFirst);
  }

  /** @param {Chat} chat */
  put(chat) {
    this.replace({ ...chat, owner: this.owner });
    this.unsaved.add(chat.id);
    this.scheduleSave();
    this.notifyListeners();
  }

  /** @param {string} id */
  remove(id) {
    this.stored = this.stored.filter((chat) => chat.id !== id);
    this.unsaved.delete(id);
    this.database?.transaction("chats", "readwrite").objectStore("chats").delete(id);
    this.channel?.postMessage({ removed: id });
    this.scheduleSave(); // retries chats that did not fit in storage before
    this.notifyListeners();
  }

  /**
   * Applies another tab's changes: deletes a removed chat, even if this tab has saved it since, and
   * reloads written chats, except those that this tab is modifying.
   * @param {{ removed?: string, written?: string[] }} changes
   */
  async applyRemoteChanges({ removed, written = [] }) {
    if (removed && this.stored.some((chat) => chat.id === removed)) {
      this.remove(removed);
    }
    const store = this.database?.transaction("chats").objectStore("chats");
    const found = await Promise.all(written.map((id) => store && awaitRequest(store.get(id))));
    for (const chat of found) {
      if (chat && !activeRequests.has(chat.id) && !this.unsaved.has(chat.id)) {
        this.replace(chat);
      }
    }
    this.notifyListeners();
  }

  scheduleSave() {
    this.saveTimer ??= setTimeout(() => this.save(), SAVE_DELAY_MILLIS);
  }

  save() {
    clearTimeout(this.saveTimer);
    this.saveTimer = undefined;
    const ids = [...this.unsaved];
    this.unsaved.clear();
    if (this.database && ids.length > 0) {
      const transaction = this.database.transaction("chats", "readwrite");
      transaction.oncomplete = () => {
        this.channel?.postMessage({ written: ids });
        this.setPersistent(true);
      };
      transaction.onabort = () => {
        for (const id of ids) {
          this.unsaved.add(id);
        }
        this.setPersistent(false); // the disk is full
      };
      for (const id of ids) {
        const chat = this.stored.find((one) => one.id === id);
        if (chat) {
          transaction.objectStore("chats").put(chat);
        }
      }
      transaction.commit(); // a page that is closing would not get to auto-commit
    }
  }

  /** @param {boolean} persistent */
  setPersistent(persistent) {
    if (this.persistent !== persistent) {
      this.persistent = persistent;
      this.notifyListeners();
    }
  }

  /** Serializes all chats for export. */
  export() {
    const chats = this.all.map(({ owner: _, ...chat }) => chat);
    return JSON.stringify({ format: FORMAT, chats }, null, 1);
  }

  /**
   * Imports the chats of an exported file. Existing chats are left unchanged.
   * @param {string} json
   * @returns {number} how many were added
   * @throws if the text is not a chat export
   */
  import(json) {
    const file = JSON.parse(json);
    if (file?.format !== FORMAT || !Array.isArray(file.chats)) {
      throw new Error("not a file of chats");
    }
    const newChats = file.chats
      .map(parseChat)
      .filter(
        (/** @type {Chat} */ chat) =>
          (chat.title || chat.messages.length > 0) && !this.get(chat.id),
      );
    for (const chat of newChats) {
      // Another account in this browser may have the same chat.
      const taken = this.stored.some((other) => other.id === chat.id);
      this.put(taken ? { ...chat, id: newId() } : chat);
    }
    return newChats.length;
  }
}

/** @param {unknown} value */
function stringOrEmpty(value) {
  return typeof value === "string" ? value : "";
}

/** @param {string} url */
function isDataUrl(url) {
  return url.startsWith("data:image/");
}

/** @param {unknown} value a chat's modification time @returns {number} */
function pastTimeOrNow(value) {
  const now = Date.now();
  const changed = Number(value);
  return changed > 0 && changed < now ? changed : now;
}

/** @param {any} value an unvalidated chat from an imported file @returns {Chat} */
function parseChat(value) {
  return {
    id: stringOrEmpty(value?.id) || newId(),
    title: stringOrEmpty(value?.title),
    model: stringOrEmpty(value?.model),
    system: stringOrEmpty(value?.system),
    reasoning: reasoningOf(value),
    changed: pastTimeOrNow(value?.changed),
    messages: parseMessages(value?.messages),
  };
}

/** @param {any} value @returns {Message[]} */
function parseMessages(value) {
  return (Array.isArray(value) ? value : []).map((message) => {
    /** @type {Message[][]} */
    const branches = Array.isArray(message?.branches) ? message.branches.map(parseMessages) : [];
    const { length } = branches;
    return {
      role: message?.role === "user" ? "user" : "assistant",
      text: stringOrEmpty(message?.text),
      thought: stringOrEmpty(message?.thought),
      ...(message?.model && { model: stringOrEmpty(message.model) }),
      ...(Array.isArray(message?.images) && {
        images: message.images.map(stringOrEmpty).filter(isDataUrl),
      }),
      ...(length > 0 &&
        branches.every((branch) => branch.length > 0) && {
          branches,
          version:
            Number.isInteger(message.version) && branches[message.version]
              ? message.version
              : length,
        }),
    };
  });
}

/** @param {string} question */
export function titleOf(question) {
  const line = question.trim().split("\n", 1)[0];
  return line.length > MAX_TITLE_CHARS ? `${line.slice(0, MAX_TITLE_CHARS)}…` : line;
}

export const chats = new ChatStore();
