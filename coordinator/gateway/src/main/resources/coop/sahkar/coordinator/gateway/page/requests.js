// Hooks and components for API requests: loading, progress, errors and confirmation.

import { ApiError, getJson } from "./api.js";
import { t, textForCode } from "./i18n.js";
import { focusOnMount, h, useEffect, useState } from "./lib.js";

export const MAX_REASON_CHARS = 500;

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

/** @param {unknown} error */
function renderError(error) {
  if (error === null) {
    return null;
  }
  return error instanceof ApiError
    ? renderApiError(error.message, error.code)
    : h(
        "p",
        { class: "error", role: "alert" },
        t(error instanceof LocalError ? error.textKey : "coordinatorOffline"),
      );
}

/** @param {unknown} error */
function promptForKeyIfUnauthorized(error) {
  if (error instanceof ApiError && error.status === 401) {
    dispatchEvent(new Event("sahkar-key-required"));
  }
}

/**
 * Fetches JSON from a path, and fetches it again when the API key is set or removed.
 * @param {string} path empty to fetch nothing
 * @param {number} [pollMillis] the polling interval; no polling by default
 * @param {unknown} [dependency] a value whose change triggers a new fetch
 * @returns {{ value: any, error: any, reload: () => void }} `value` is null until loaded;
 *     `error` is the rendered error
 */
export function useFetch(path, pollMillis = 0, dependency = null) {
  const [value, setValue] = useState(/** @type {any} */ (null));
  const [error, setError] = useState(/** @type {unknown} */ (null));
  const [attempt, setAttempt] = useState(0);
  const reload = () => setAttempt((count) => count + 1);
  useEffect(() => {
    let active = path !== "";
    const load = () =>
      getJson(path).then(
        (response) => {
          if (active) {
            setValue(response);
            setError(null);
          }
        },
        (failure) => {
          if (active) {
            setError(failure);
            promptForKeyIfUnauthorized(failure);
          }
        },
      );
    if (active) {
      load();
    } else {
      setValue(null);
    }
    const timer =
      active && pollMillis ? setInterval(() => document.hidden || load(), pollMillis) : undefined;
    return () => {
      active = false;
      clearInterval(timer);
    };
  }, [path, pollMillis, attempt, dependency]);
  useEffect(() => {
    addEventListener("sahkar-key-set", reload);
    return () => removeEventListener("sahkar-key-set", reload);
  }, []);
  return { value, error: renderError(error), reload };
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
  return { busy, error: renderError(error), run };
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
  focusOnMount(form?.querySelector("input, select") ?? null);
}

/**
 * A button that asks for confirmation, for actions that are hard or impossible to undo.
 * @param {{ label: string, name: string, warning?: string, disabled: boolean,
 *     reason?: "optional" | "required", fields?: import("./lib.js").Children,
 *     onConfirm: (reason: string, values: Record<string, string>) => void }} props `name` is the
 *     accessible name; `reason` asks for a reason for the public record, after the other `fields`
 */
export function ConfirmButton({ label, name, warning, disabled, reason, fields, onConfirm }) {
  const [step, setStep] = useState(/** @type {"" | "confirming" | "closed"} */ (""));
  const cancel = h("button", { type: "button", onClick: () => setStep("closed") }, t("cancel"));
  if (step === "confirming" && reason) {
    const onSubmit = (/** @type {any} */ event) => {
      event.preventDefault();
      setStep("closed");
      const values = /** @type {Record<string, string>} */ (
        Object.fromEntries(new FormData(event.target))
      );
      onConfirm(values.reason.trim(), values);
    };
    return h(
      "form",
      { class: "fields", onSubmit, ref: focusFirstField },
      warning && h("strong", { class: "warning", role: "alert" }, warning),
      fields,
      h(ReasonInput, { required: reason === "required" }),
      h("button", { class: "danger", disabled }, t("confirm")),
      cancel,
    );
  }
  return step === "confirming"
    ? h(
        "span",
        { class: "confirm" },
        warning && h("strong", { role: "alert" }, warning),
        h(
          "button",
          {
            type: "button",
            class: "danger",
            ref: focusOnMount,
            disabled,
            onClick: () => {
              setStep("closed");
              onConfirm("", {});
            },
          },
          t("confirm"),
        ),
        cancel,
      )
    : h(
        "button",
        {
          type: "button",
          ref: step === "closed" ? focusOnMount : undefined,
          "aria-label": name,
          disabled,
          onClick: () => setStep("confirming"),
        },
        label,
      );
}
