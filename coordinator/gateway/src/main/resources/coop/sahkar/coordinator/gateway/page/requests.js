// Hooks and components for API requests: loading, progress, errors and confirmation.

import { ApiError, getJson } from "./api.js";
import { t, textForCode } from "./i18n.js";
import { focusOnMount, h, useEffect, useState } from "./lib.js";

export const MAX_REASON_CHARS = 500;

export const RETRY_MILLIS = 3_000;

/** A failure in the browser, as opposed to a failed request. */
export class LocalError extends Error {
  /** @param {import("./i18n.js").TextKey} textKey */
  constructor(textKey) {
    super(textKey);
    this.textKey = textKey;
  }
}

/**
 * Renders an API error: a localized text if there is one for its code, and the coordinator's more
 * detailed message.
 * @param {string} message
 * @param {string | null} [code]
 */
export function renderApiError(message, code) {
  const localized = textForCode("error", code);
  return h(
    "p",
    { class: "error", role: "alert" },
    localized,
    h(localized ? "small" : "span", { lang: "en" }, message),
  );
}

/**
 * @param {unknown} error
 * @param {import("./i18n.js").TextKey} unanswered the text if the coordinator has not answered
 */
function renderError(error, unanswered) {
  if (error === null) {
    return null;
  }
  return error instanceof ApiError
    ? renderApiError(error.message, error.code)
    : h(
        "p",
        { class: "error", role: "alert" },
        t(error instanceof LocalError ? error.textKey : unanswered),
      );
}

/** @param {unknown} error */
export function isUnauthorized(error) {
  return error instanceof ApiError && error.status === 401;
}

/** @param {unknown} error */
function promptForKeyIfUnauthorized(error) {
  if (isUnauthorized(error)) {
    dispatchEvent(new Event("sahkar-key-required"));
  }
}

/**
 * Keeps the JSON of a path fresh. It is fetched again when the API key is set or removed, when a
 * polling page becomes visible, and soon after the coordinator has failed.
 * @param {string} path empty to fetch nothing
 * @param {number | ((response: any) => number)} [pollMillis] the polling interval; none by default
 * @param {unknown} [dependency] a value whose change triggers a new fetch
 * @returns {{ value: any, failure: unknown, reload: () => void }} `value` is null until loaded,
 *     and outlasts a failure
 */
export function useResource(path, pollMillis = 0, dependency = null) {
  const [value, setValue] = useState(/** @type {any} */ (null));
  const [failure, setFailure] = useState(/** @type {unknown} */ (null));
  const [attempt, setAttempt] = useState(0);
  const reload = () => setAttempt((count) => count + 1);
  useEffect(() => {
    if (path === "") {
      setValue(null);
      setFailure(null);
      return undefined;
    }
    const controller = new AbortController();
    const { signal } = controller;
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    let timer;
    const loadWhenVisible = () => {
      if (document.hidden) {
        document.addEventListener("visibilitychange", load, { once: true, signal });
      } else {
        load();
      }
    };
    const load = async () => {
      const [response, error] = await getJson(path).then(
        (json) => [json, null],
        (thrown) => [null, thrown],
      );
      if (signal.aborted) {
        return;
      }
      setFailure(error);
      setValue((/** @type {unknown} */ last) => response ?? last);
      const refused = error instanceof ApiError && error.status < 500;
      const interval = typeof pollMillis === "number" ? pollMillis : pollMillis(response);
      const delay = error && !refused ? RETRY_MILLIS : interval;
      if (delay > 0 && !isUnauthorized(error)) {
        timer = setTimeout(loadWhenVisible, delay);
      }
    };
    load();
    return () => {
      controller.abort();
      clearTimeout(timer);
    };
  }, [path, pollMillis, attempt, dependency]);
  useEffect(() => {
    addEventListener("sahkar-key-set", reload);
    return () => removeEventListener("sahkar-key-set", reload);
  }, []);
  return { value, failure, reload };
}

/**
 * Like `useResource`, for content: it renders the error, and asks for a missing API key.
 * @param {string} path
 * @param {number} [pollMillis]
 * @param {unknown} [dependency]
 * @returns {{ value: any, error: any, reload: () => void }}
 */
export function useFetch(path, pollMillis = 0, dependency = null) {
  const { value, failure, reload } = useResource(path, pollMillis, dependency);
  useEffect(() => promptForKeyIfUnauthorized(failure), [failure]);
  return { value, error: renderError(failure, "coordinatorOffline"), reload };
}

/**
 * Runs one action at a time. On failure it reports the error and leaves the user's input in place.
 * @returns {{ busy: boolean, error: any, run: (action: () => Promise<unknown>) => Promise<boolean> }}
 *     `error` is the rendered error; `run` resolves to whether the action succeeded
 */
export function useAction() {
  const [busy, setBusy] = useState(false);
  const [error, setError] = useState(/** @type {unknown} */ (null));
  const run = async (/** @type {() => Promise<unknown>} */ action) => {
    setBusy(true);
    setError(null);
    try {
      await action();
      return true;
    } catch (failure) {
      setError(failure);
      promptForKeyIfUnauthorized(failure);
      return false;
    } finally {
      setBusy(false);
    }
  };
  return { busy, error: renderError(error, "actionUnanswered"), run };
}

/** The `reason` field of an operator's form. @param {{ required?: boolean }} props */
export function ReasonInput({ required = false }) {
  return h(
    "label",
    {},
    t(required ? "publicReason" : "publicReasonOptional"),
    h("input", {
      name: "reason",
      required,
      pattern: required ? ".*\\S.*" : undefined,
      maxLength: MAX_REASON_CHARS,
    }),
  );
}

/** @param {HTMLElement | null} form */
function focusFirstField(form) {
  focusOnMount(form?.querySelector("input, select, button") ?? null);
}

/**
 * A button that asks for confirmation, for actions that are hard or impossible to undo. If the
 * action fails, the form stays open with its error and with what was typed.
 * @param {{ label: string, name: string, warning?: import("./lib.js").Children,
 *     reason?: "optional" | "required", fields?: import("./lib.js").Children,
 *     onConfirm: (reason: string, values: Record<string, string>) => unknown }} props `name` is the
 *     accessible name; `reason` asks for a reason for the public record, after the other `fields`
 */
export function ConfirmButton({ label, name, warning, reason, fields, onConfirm }) {
  const [step, setStep] = useState(/** @type {"" | "confirming" | "closed"} */ (""));
  if (step === "confirming") {
    const onClose = () => setStep("closed");
    return h(Confirmation, { warning, reason, fields, onConfirm, onClose });
  }
  return h(
    "button",
    {
      type: "button",
      ref: step === "closed" ? focusOnMount : undefined,
      "aria-label": name,
      onClick: () => setStep("confirming"),
    },
    label,
  );
}

/** @param {Omit<Parameters<typeof ConfirmButton>[0], "label" | "name"> & { onClose: () => void }} props */
function Confirmation({ warning, reason, fields, onConfirm, onClose }) {
  const action = useAction();
  const onSubmit = async (/** @type {any} */ event) => {
    event.preventDefault();
    const values = /** @type {Record<string, string>} */ (
      Object.fromEntries(new FormData(event.target))
    );
    const confirm = async () => onConfirm(values.reason?.trim() ?? "", values);
    if (!action.busy && (await action.run(confirm))) {
      onClose();
    }
  };
  return h(
    "form",
    { class: reason ? "fields" : "confirm", onSubmit, ref: focusFirstField },
    warning && h("strong", { class: reason && "warning", role: "alert" }, warning),
    fields,
    reason && h(ReasonInput, { required: reason === "required" }),
    h("button", { class: "danger", "aria-busy": action.busy }, t("confirm")),
    h("button", { type: "button", onClick: onClose }, t("cancel")),
    action.error,
  );
}
