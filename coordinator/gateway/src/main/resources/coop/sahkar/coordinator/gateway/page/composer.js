// The message input box.

import { t } from "./i18n.js";
import { AttachButton, ImageList, useAttachments } from "./images.js";
import { h, useEffect, useLayoutEffect, useRef, useState } from "./lib.js";

const INPUT_ID = "message-input";
const DRAFT_STORAGE_KEY = "sahkar.unsent";

/** Not every touch screen counts the taps of a double tap. */
const DOUBLE_TAP_MILLIS = 400;

function isTouchScreen() {
  return matchMedia("(pointer: coarse)").matches;
}

/** Restores unsent text: phones often reload a page when the user returns to it. */
function loadDraft() {
  try {
    return sessionStorage.getItem(DRAFT_STORAGE_KEY) ?? "";
  } catch {
    return "";
  }
}

/** @param {string} text */
function saveDraft(text) {
  try {
    sessionStorage.setItem(DRAFT_STORAGE_KEY, text);
  } catch {
    // The text is too long or storage is unavailable: the draft lasts until the page is unloaded.
  }
}

export function clearDraft() {
  saveDraft("");
}

/** Focuses the input, except on touch screens, where the keyboard would cover half the page. */
export function focusComposer() {
  if (!isTouchScreen()) {
    document.getElementById(INPUT_ID)?.focus();
  }
}

/**
 * Whether a key press means "send". During IME composition, as for Hindi or Japanese, Enter belongs
 * to the IME; older browsers signal this only with key code 229. On touch screens, Enter inserts a
 * line break.
 * @param {KeyboardEvent} event
 */
export function isSendKey(event) {
  return (
    event.key === "Enter" &&
    !event.shiftKey &&
    !event.isComposing &&
    event.keyCode !== 229 &&
    !isTouchScreen()
  );
}

/**
 * @param {{ busy: boolean, ready: boolean, vision: boolean, hidden: boolean,
 *     onSend: (text: string, images: string[]) => void, onStop: () => void }} props
 */
export function Composer({ busy, ready, vision, hidden, onSend, onStop }) {
  const attachments = useAttachments(vision, hidden);
  const { images } = attachments;
  const [text, setTextState] = useState(loadDraft);
  const setText = (/** @type {string} */ newText) => {
    setTextState(newText);
    saveDraft(newText);
  };
  const field = useRef(/** @type {HTMLTextAreaElement | null} */ (null));
  useLayoutEffect(() => {
    // A hidden field has no height to measure.
    if (field.current && !hidden) {
      field.current.style.height = "auto";
      field.current.style.height = `${field.current.scrollHeight + 2}px`;
    }
  }, [text, hidden]);
  useEffect(() => {
    if (document.activeElement === document.body) {
      focusComposer();
    }
  }, []);
  const button = useRef(/** @type {HTMLButtonElement | null} */ (null));
  useLayoutEffect(() => {
    // The button that regenerated the response is gone, so move keyboard focus here.
    if (busy && document.activeElement === document.body) {
      button.current?.focus();
    }
  }, [busy]);
  const submit = () => {
    if (!text.trim() && images.length === 0) {
      field.current?.focus();
    } else if (!busy && ready && attachments.ready) {
      onSend(text.trim(), images);
      attachments.replace([]);
      setText("");
    }
  };
  const lastClickMillis = useRef(Number.NEGATIVE_INFINITY);
  // Send and Stop are one button, so the second half of a double click must not count.
  const onClick = (/** @type {MouseEvent} */ event) => {
    const byPointer = event.detail > 0;
    if (
      event.detail > 1 ||
      (byPointer && event.timeStamp - lastClickMillis.current < DOUBLE_TAP_MILLIS)
    ) {
      return;
    }
    lastClickMillis.current = event.timeStamp;
    (busy ? onStop : submit)();
  };
  return h(
    "div",
    { class: "composer" },
    attachments.error && h("p", { class: "error", role: "alert" }, attachments.error),
    images.length > 0 &&
      h(ImageList, {
        images,
        onRemove: (index) => {
          attachments.replace(images.filter((_, other) => other !== index));
          focusComposer();
        },
      }),
    vision && h(AttachButton, { camera: false, onFiles: attachments.add }),
    vision && isTouchScreen() && h(AttachButton, { camera: true, onFiles: attachments.add }),
    h("textarea", {
      ref: field,
      id: INPUT_ID,
      rows: 1,
      dir: "auto",
      "aria-label": t("messageLabel"),
      placeholder: t("messageLabel"),
      value: text,
      onInput: (/** @type {any} */ event) => setText(event.target.value),
      onKeyDown: (/** @type {KeyboardEvent} */ event) => {
        if (isSendKey(event)) {
          event.preventDefault();
          submit();
        }
      },
    }),
    // Stays enabled without text; otherwise pressing "Stop" would lose keyboard focus.
    h(
      "button",
      {
        type: "button",
        class: "primary",
        ref: button,
        disabled: !busy && !(ready && attachments.ready),
        onClick,
      },
      t(busy ? "stop" : "send"),
    ),
  );
}
