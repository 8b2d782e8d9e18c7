// One chat message and its actions.

import { HowToJoin } from "./about.js";
import { getApiKey, sendJson } from "./api.js";
import { isSendKey } from "./composer.js";
import { copyToClipboard, formatNumber, formatTime, t } from "./i18n.js";
import { ImageList } from "./images.js";
import { focusOnMount, h, useLayoutEffect, useMemo, useRef, useState } from "./lib.js";
import { escapeBidiControls } from "./markdown.js";
import { renderApiError, useAction } from "./requests.js";
import { ResponseBody } from "./response.js";
import { Ring } from "./ring.js";
import { countVersions } from "./versions.js";

/** @typedef {import("./chats.js").Message} Message */

/**
 * @typedef {object} Actions
 * @property {(index: number, text: string) => void} edit sends a new version of a question
 * @property {(index: number) => void} regenerate requests a new version of a response
 * @property {(index: number, version: number) => void} selectVersion
 * @property {() => void} continueResponse asks the model to continue its last response
 */

/**
 * @typedef {object} Props
 * @property {Message} message
 * @property {number} index
 * @property {boolean} idle whether no request is running
 * @property {boolean} last
 * @property {string | null} status the status text while the message is streaming
 * @property {number} [prefill]
 * @property {Actions} actions
 * @property {import("./about.js").About | null} about
 * @property {string} language
 */

/** Questions with more characters or lines are collapsed. */
const COLLAPSE_CHARS = 1_500;
const COLLAPSE_LINES = 20;

export const REPORT_CATEGORIES = /** @type {const} */ (["wrong", "harmful", "spam"]);

/** The pool accepts reports of a response for this long. */
const REPORT_WITHIN_MILLIS = 3_600_000;

/**
 * `onDone` receives the edited text, or null if the edit is cancelled.
 * @param {{ text: string, idle: boolean, onDone: (text: string | null) => void }} props
 */
function Editor({ text, idle, onDone }) {
  const [draft, setDraft] = useState(text);
  const submit = (/** @type {Event} */ event) => {
    event.preventDefault();
    if (idle) {
      onDone(draft.trim() || null);
    }
  };
  return h(
    "form",
    { class: "editor", onSubmit: submit },
    h("textarea", {
      "aria-label": t("messageLabel"),
      ref: focusOnMount,
      dir: "auto",
      rows: Math.min(12, text.split("\n").length + 1),
      value: draft,
      onInput: (/** @type {any} */ event) => setDraft(event.target.value),
      onKeyDown: (/** @type {KeyboardEvent} */ event) => {
        if (event.key === "Escape") {
          onDone(null);
        } else if (isSendKey(event)) {
          submit(event);
        }
      },
    }),
    h("small", {}, t("editNote")),
    h("button", { type: "button", onClick: () => onDone(null) }, t("cancel")),
    h("button", { class: "primary", disabled: !idle }, t("send")),
  );
}

/** Steps through a message's versions. @param {Props} props */
function VersionPicker({ message, index, idle, actions }) {
  const [version, count] = [message.version ?? 0, countVersions(message)];
  const button = (
    /** @type {number} */ target,
    /** @type {string} */ label,
    /** @type {string} */ sign,
  ) => {
    // A disabled button would lose the keyboard's focus.
    const enabled = idle && target >= 0 && target < count;
    return h(
      "button",
      {
        type: "button",
        "aria-label": label,
        "aria-disabled": !enabled,
        onClick: () => enabled && actions.selectVersion(index, target),
      },
      sign,
    );
  };
  return count === 1
    ? null
    : h(
        "span",
        { class: "versions" },
        button(version - 1, t("previousVersion"), "‹"),
        h("span", { role: "status" }, `${formatNumber(version + 1)} / ${formatNumber(count)}`),
        button(version + 1, t("nextVersion"), "›"),
      );
}

/** @param {Props} props */
function UserMessage(props) {
  const { message, index, idle, actions } = props;
  const [editing, setEditing] = useState(false);
  const [expanded, setExpanded] = useState(false);
  const wasEditing = useRef(false);
  const button = useRef(/** @type {HTMLButtonElement | null} */ (null));
  useLayoutEffect(() => {
    if (wasEditing.current) {
      button.current?.focus();
    }
    wasEditing.current = editing;
  }, [editing]);
  if (editing) {
    return h(Editor, {
      text: message.text,
      idle,
      onDone: (text) => {
        setEditing(false);
        if (text !== null) {
          actions.edit(index, text);
        }
      },
    });
  }
  const long =
    message.text.length > COLLAPSE_CHARS ||
    message.text.split("\n", COLLAPSE_LINES + 1).length > COLLAPSE_LINES;
  return h(
    "div",
    { class: "user-message" },
    message.images && h(ImageList, { images: message.images }),
    message.text &&
      h(
        "div",
        { class: long && !expanded ? "message-text collapsed" : "message-text", dir: "auto" },
        escapeBidiControls(message.text),
      ),
    h(
      "div",
      { class: "actions" },
      h(VersionPicker, props),
      long &&
        h(
          "button",
          { type: "button", "aria-expanded": expanded, onClick: () => setExpanded(!expanded) },
          t(expanded ? "showLess" : "showAll"),
        ),
      idle &&
        h("button", { type: "button", ref: button, onClick: () => setEditing(true) }, t("edit")),
    ),
  );
}

/** Reports the machines that served a response. @param {{ responseId: string }} props */
function ReportButton({ responseId }) {
  const action = useAction();
  const [step, setStep] = useState(/** @type {"" | "choosing" | "sent"} */ (""));
  if (step === "") {
    return h("button", { type: "button", onClick: () => setStep("choosing") }, t("report"));
  }
  if (step === "sent") {
    return h("span", { role: "status", tabIndex: -1, ref: focusOnMount }, t("reportSent"));
  }
  const send = (/** @type {string} */ category) =>
    action.run(async () => {
      await sendJson("POST", "v1/reports", { response: responseId, category });
      setStep("sent");
    });
  return h(
    "div",
    { class: "report", role: "group", "aria-label": t("report") },
    h("p", {}, t("reportHint")),
    REPORT_CATEGORIES.map((category, index) =>
      h(
        "button",
        {
          type: "button",
          key: category,
          ref: index === 0 ? focusOnMount : undefined,
          disabled: action.busy,
          onClick: () => send(category),
        },
        t(`report_${category}`),
      ),
    ),
    h("button", { type: "button", onClick: () => setStep("") }, t("cancel")),
    action.error,
  );
}

/** @param {import("./chats.js").Failure} failure @param {Props["about"]} about */
function renderLimit({ problem, retryAt }, about) {
  // The time has no seconds, so it is rounded up.
  const when = retryAt && formatTime(Math.ceil(retryAt / 60_000) * 60);
  return h(
    "div",
    { class: "error limit", role: "alert" },
    h("p", {}, when ? t("limitReachedUntil", { when }) : t("limitReached")),
    !getApiKey() &&
      (about?.open_signup
        ? h("p", {}, t("keyRaisesLimit"), " ", h("a", { href: "invite" }, t("getFreeKey")))
        : h(HowToJoin, { about })),
    h("details", {}, h("summary", {}, t("details")), h("small", { lang: "en" }, problem)),
  );
}

/** @param {import("./chats.js").Failure & { text?: string }} message @param {Props["about"]} about */
function renderFinishReason(message, about) {
  switch (message.ended) {
    case "stopped":
      return h("p", { class: "note" }, t("stopped"));
    case "length":
      return h("p", { class: "note" }, t("lengthLimit"));
    case "open":
      return h("p", { class: "note" }, t("unfinished"));
    case "broken":
      return h(
        "p",
        { class: "error", role: "alert" },
        t(message.text ? "connectionLost" : "connectionFailed"),
      );
    case "failed":
      return message.code === "rate_limit_exceeded"
        ? renderLimit(message, about)
        : renderApiError(message.problem ?? "", message.code);
    default:
      return null;
  }
}

/** @param {Props} props */
function AssistantMessage(props) {
  const { message, index, idle, last, status, prefill, actions, about } = props;
  const streaming = status !== null;
  return h(
    "div",
    { class: "reply", "aria-busy": streaming },
    message.thought &&
      h(
        "details",
        { class: "reasoning" },
        h("summary", {}, t("reasoning")),
        h("div", { class: "message-text", dir: "auto" }, escapeBidiControls(message.thought)),
      ),
    h(ResponseBody, { text: message.text, streaming }),
    status && h("p", { class: "progress-text", role: "status" }, status),
    prefill !== undefined && h("progress", { value: prefill, "aria-label": status }),
    !streaming && renderFinishReason(message, about),

    h(Ring, { message, streaming }),
    !streaming &&
      h(
        "div",
        { class: "actions" },
        h(VersionPicker, props),
        message.text &&
          h(
            "button",
            {
              type: "button",
              onClick: (/** @type {any} */ event) =>
                copyToClipboard(message.text, event.currentTarget),
            },
            t("copy"),
          ),
        last &&
          idle &&
          message.ended &&
          message.text &&
          h("button", { type: "button", onClick: () => actions.continueResponse() }, t("continue")),
        idle &&
          h(
            "button",
            { type: "button", onClick: () => actions.regenerate(index) },
            t("regenerate"),
          ),
        message.responseId &&
          Date.now() - (message.startedAt ?? 0) < REPORT_WITHIN_MILLIS &&
          h(ReportButton, { key: message.responseId, responseId: message.responseId }),
      ),
    message.retry && renderFinishReason(message.retry, about),
  );
}

/**
 * Re-renders a message only when it changes, which in a long chat is only the last one.
 * @param {Props} props
 */
export function ChatMessage(props) {
  const { message, index, idle, last, status, about, language } = props;
  return useMemo(
    () =>
      h(
        "li",
        { class: message.role },
        // Sighted users tell the speaker from the layout. Screen readers announce this heading and
        // use it to navigate between messages.
        h("h2", { class: "visually-hidden" }, t(message.role === "user" ? "youSaid" : "modelSaid")),
        message.role === "user" ? h(UserMessage, props) : h(AssistantMessage, props),
      ),
    [message, index, idle, last, status, about, getApiKey(), language],
  );
}
