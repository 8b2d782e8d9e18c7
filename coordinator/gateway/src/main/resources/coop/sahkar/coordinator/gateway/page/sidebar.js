// The chat list: select, rename, delete, export and import.

import { chats } from "./chats.js";
import { focusComposer } from "./composer.js";
import { download, SearchField } from "./controls.js";
import { formatTime, t } from "./i18n.js";
import { focusOnMount, h, useEffect, useRef, useState } from "./lib.js";
import { someInAnyVersion } from "./versions.js";

/** The search box appears when there are more chats than this. */
const SEARCH_THRESHOLD = 7;

const MENU_ICON = "M4 7h16M4 12h16M4 17h16";
const CLOSE_ICON = "M6 6l12 12M18 6L6 18";

function exportAll() {
  const file = new Blob([chats.export()], { type: "application/json" });
  download(`sahkar-${new Date().toISOString().slice(0, 10)}.json`, file);
}

/** @param {import("./chats.js").Chat} chat @param {string} search in lower case */
function matchesSearch(chat, search) {
  return (
    chat.title.toLowerCase().includes(search) ||
    someInAnyVersion(chat.messages, ({ text }) => text.toLowerCase().includes(search))
  );
}

function selectOnMount(/** @type {HTMLInputElement | null} */ field) {
  field?.focus();
  field?.select();
}

/**
 * The input for renaming a chat. Enter or moving the focus saves the name; Escape cancels.
 * @param {{ chat: import("./chats.js").Chat, onDone: (focusMoved: boolean) => void }} props
 */
function RenameInput({ chat, onDone }) {
  const commit = (/** @type {any} */ event) => {
    const title = event.target.value.trim();
    if (title && title !== chat.title) {
      chats.put({ ...chat, title });
    }
    onDone(event.relatedTarget !== null);
  };
  return h("input", {
    ref: selectOnMount,
    "aria-label": t("nameOfChat"),
    defaultValue: chat.title,
    maxLength: 200,
    dir: "auto",
    autocomplete: "off",
    enterkeyhint: "done",
    onBlur: commit,
    onKeyDown: (/** @type {any} */ event) => {
      if (event.key === "Escape") {
        event.target.value = chat.title;
      }
      if (["Escape", "Enter"].includes(event.key) && !event.isComposing) {
        event.preventDefault(); // by the time of the default action, a button has the focus
        event.target.blur();
      }
    },
  });
}

/** @param {{ chat: import("./chats.js").Chat, selected: boolean, onSelect: () => void, onRemove: () => void }} props */
function ChatRow({ chat, selected, onSelect, onRemove }) {
  const [renameState, setRenameState] = useState(/** @type {"" | "now" | "done"} */ (""));
  const title = chat.title || t("untitled");
  if (renameState === "now") {
    const onDone = (/** @type {boolean} */ focusMoved) => setRenameState(focusMoved ? "" : "done");
    return h("li", { class: "selected" }, h(RenameInput, { chat, onDone }));
  }
  return h(
    "li",
    { class: selected ? "selected" : undefined },
    h(
      "button",
      {
        type: "button",
        class: "title",
        "aria-current": selected ? "true" : undefined,
        onClick: onSelect,
      },
      h("bdi", {}, title),
      h("small", {}, formatTime(chat.changed / 1000)),
    ),
    selected &&
      h(
        "button",
        {
          type: "button",
          class: "muted",
          ref: renameState === "done" ? focusOnMount : undefined,
          "aria-label": t("renameNamed", { title }),
          title: t("rename"),
          onClick: () => setRenameState("now"),
        },
        "✎",
      ),
    h(
      "button",
      {
        type: "button",
        class: "muted",
        "aria-label": t("removeNamed", { title }),
        title: t("remove"),
        onClick: onRemove,
      },
      "×",
    ),
  );
}

/** @param {{ selectedId: string, hidden: boolean, onSelect: (id: string | null) => void }} props */
export function ChatList({ selectedId, hidden, onSelect }) {
  const [open, setOpen] = useState(false);
  useEffect(() => setOpen(false), [hidden]);
  const [status, setStatus] = useState("");
  const [search, setSearch] = useState("");
  const query = search.trim().toLowerCase();
  const matches = query ? chats.all.filter((chat) => matchesSearch(chat, query)) : chats.all;
  const fileInput = useRef(/** @type {HTMLInputElement | null} */ (null));
  const toggleButton = useRef(/** @type {HTMLButtonElement | null} */ (null));
  const newChatButton = useRef(/** @type {HTMLButtonElement | null} */ (null));
  const selectChat = (/** @type {string | null} */ id) => {
    onSelect(id);
    if (open) {
      toggleButton.current?.focus(); // the pressed button is about to be hidden
      setOpen(false);
    }
    if (id === null) {
      focusComposer();
    }
  };
  const remove = (/** @type {string} */ id) => {
    if (confirm(t("removeConfirm"))) {
      chats.remove(id);
      newChatButton.current?.focus();
    }
  };
  const importFile = async (/** @type {any} */ event) => {
    const file = event.target.files[0];
    event.target.value = "";
    try {
      setStatus(t("imported", { count: chats.import(await file.text()) }));
    } catch {
      setStatus(t("notImported"));
    }
  };
  return h(
    "nav",
    { class: open ? "sidebar open" : "sidebar", "aria-label": t("chats") },
    h(
      "div",
      { class: "bar" },
      h(
        "button",
        {
          type: "button",
          class: "sidebar-toggle",
          ref: toggleButton,
          "aria-expanded": open,
          "aria-controls": "chats",
          "aria-label": t("menuAndChats"),
          onClick: () => setOpen(!open),
        },
        h(
          "svg",
          { viewBox: "0 0 24 24", "aria-hidden": "true" },
          h("path", { d: open ? CLOSE_ICON : MENU_ICON }),
        ),
      ),
      h(
        "button",
        { type: "button", class: "new", ref: newChatButton, onClick: () => selectChat(null) },
        h("span", { "aria-hidden": "true" }, "+ "),
        h("span", { class: "label" }, t("newChat")),
      ),
    ),

    h(
      "div",
      { id: "chats", class: "collapsible" },
      (chats.all.length > SEARCH_THRESHOLD || search) &&
        h(SearchField, { label: t("searchChats"), value: search, onInput: setSearch }),
      h(
        "ul",
        {},
        matches.map((chat) =>
          h(ChatRow, {
            key: chat.id,
            chat,
            selected: chat.id === selectedId,
            onSelect: () => selectChat(chat.id),
            onRemove: () => remove(chat.id),
          }),
        ),
      ),
      matches.length === 0 && search && h("p", { class: "muted" }, t("noChatFound")),
      h(
        "div",
        { class: "import-export" },
        h(
          "button",
          { type: "button", disabled: chats.all.length === 0, onClick: exportAll },
          t("exportAll"),
        ),
        h("button", { type: "button", onClick: () => fileInput.current?.click() }, t("importFile")),
        h("input", {
          ref: fileInput,
          type: "file",
          accept: ".json,application/json",
          hidden: true,
          onChange: importFile,
        }),
      ),
      h("p", { role: "status", class: "muted" }, status),
    ),
  );
}
