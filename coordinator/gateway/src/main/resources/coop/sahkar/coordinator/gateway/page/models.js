// Model management for operators: choosing, publishing, pinning and withdrawing.

import { sendJson, withReason } from "./api.js";
import { WhatFits } from "./capacity.js";
import { formatBytes, formatPercent, formatTime, t } from "./i18n.js";
import { h, useEffect, useRef, useState } from "./lib.js";
import { ModelTitle } from "./pool.js";
import { ConfirmButton, useAction, useFetch } from "./requests.js";

/** @typedef {import("./pool.js").Model} Model */

const EXAMPLE_HUB_MODEL = "hf.co/USER/REPO:Q4_K_M";

/** The polling intervals while a model is being published, and otherwise. */
const ACTIVE_POLL_MILLIS = 1_000;
const IDLE_POLL_MILLIS = 20_000;

const MAX_FINISHED_SHOWN = 3;

/**
 * The progress or the result of publishing a model.
 * @typedef {object} Publication
 * @property {string} id
 * @property {string} model the name that the operator entered
 * @property {"waiting" | "reading" | "fetching" | "served" | "failed" | "stopped"} step
 * @property {number} done_bytes
 * @property {number} total_bytes
 * @property {string[]} notes
 * @property {string} full_id empty until the model is registered in the pool
 * @property {string} problem
 */

/** @param {Publication} publication */
function isInProgress(publication) {
  return ["waiting", "reading", "fetching"].includes(publication.step);
}

/**
 * The number of a model's layers that at least one worker serves.
 * @param {Model | undefined} model
 */
function servedLayerCount(model) {
  return (model?.holders ?? [])
    .filter((range) => range[2] > 0)
    .reduce((sum, [first, end]) => sum + end - first, 0);
}

/**
 * The current step of a publication, and the fraction of it that is complete.
 * @param {Publication} publication
 * @param {Model | undefined} model the model's entry in pool state
 * @returns {[statusText: string, fraction: number | undefined]}
 */
function progressOf(publication, model) {
  const { step, done_bytes: done, total_bytes: total } = publication;
  if (step === "fetching") {
    const served = servedLayerCount(model);
    const layerCount = model?.block_count ?? 1;
    return [t("publish_fetching", { served, all: layerCount }), served / layerCount];
  }
  if (step === "reading" && total > 0) {
    const statusText = t("publish_readingProgress", {
      percent: formatPercent(done, total),
      size: formatBytes(total),
    });
    return [statusText, done / total];
  }
  const unavailable = step === "served" && !model?.ready && model?.state !== "on_demand";
  return [t(unavailable ? "publish_unavailable" : `publish_${step}`), undefined];
}

/** @param {{ publication: Publication, model: Model | undefined, busy: boolean, onStop: () => void }} props */
function PublicationRow({ publication, model, busy, onStop }) {
  const [statusText, fraction] = progressOf(publication, model);
  return h(
    "li",
    {},
    h(
      "span",
      {},
      h("bdi", {}, publication.model),
      h("small", {}, statusText),
      isInProgress(publication) && h("progress", { value: fraction, "aria-label": statusText }),
      (isInProgress(publication) ? publication.notes : publication.notes.slice(-1)).map((note) =>
        h("small", { key: note, lang: "en" }, note),
      ),
      publication.step === "fetching" &&
        model?.explanation &&
        h("small", { lang: "en" }, model.explanation),
      publication.problem &&
        h("p", { class: "error", role: "alert", lang: "en" }, publication.problem),
    ),
    (publication.step === "waiting" || publication.step === "reading") &&
      h(
        "button",
        {
          type: "button",
          disabled: busy,
          "aria-label": t("publishStopNamed", { model: publication.model }),
          onClick: onStop,
        },
        t("stop"),
      ),
  );
}

/** @param {{ models: Model[], membersDecide: boolean }} props */
function Publishing({ models, membersDecide }) {
  const [busy, setBusy] = useState(false);
  const response = useFetch("v1/publications", busy ? ACTIVE_POLL_MILLIS : IDLE_POLL_MILLIS, busy);
  const input = useRef(/** @type {HTMLInputElement | null} */ (null));
  const action = useAction();
  /** @type {Publication[]} */
  const publications = response.value?.data ?? [];
  /** @type {string[]} */
  const files = response.value?.files ?? [];
  useEffect(() => setBusy(publications.some(isInProgress)), [response.value]);
  const publish = async (/** @type {any} */ event) => {
    event.preventDefault();
    const { model, replace, withoutDraft } = event.target.elements;
    const request = {
      model: model.value,
      replace: replace.checked,
      without_draft: withoutDraft.checked,
    };
    if (await action.run(() => sendJson("POST", "v1/publications", request))) {
      event.target.reset();
      response.reload();
    }
  };
  const finished = publications
    .filter((publication) => !isInProgress(publication))
    .slice(0, MAX_FINISHED_SHOWN);
  const form = [
    h("h3", {}, t("publish")),
    h("p", {}, t("publishIntro"), " ", t(files.length > 0 ? "publishFiles" : "publishNoFiles")),
    h(
      "form",
      { class: "fields", onSubmit: publish },
      h(
        "label",
        {},
        t("model"),
        h("input", {
          ref: input,
          name: "model",
          list: "files",
          required: true,
          placeholder: EXAMPLE_HUB_MODEL,
          spellcheck: false,
          autocomplete: "off",
          autocapitalize: "off",
        }),
      ),
      h(
        "datalist",
        { id: "files" },
        files.map((file) => h("option", { value: file, key: file })),
      ),
      h(
        "label",
        { class: "tick" },
        h("input", { type: "checkbox", name: "replace" }),
        t("publishReplace"),
      ),
      h(
        "label",
        { class: "tick" },
        h("input", { type: "checkbox", name: "withoutDraft" }),
        t("publishWithoutDraft"),
      ),
      h("button", { class: "primary", disabled: action.busy }, t("publishSubmit")),
    ),
  ];
  return [
    !membersDecide && form,
    action.error,
    response.error,
    h(
      "ul",
      { class: "rows publications" },
      [...publications.filter(isInProgress), ...finished].map((publication) =>
        h(PublicationRow, {
          key: publication.id,
          publication,
          model: models.find((model) => model.id === publication.full_id),
          busy: action.busy,
          onStop: () =>
            action.run(async () => {
              await sendJson("DELETE", `v1/publications/${publication.id}`);
              response.reload();
            }),
        }),
      ),
    ),
    !membersDecide &&
      h(WhatFits, {
        onChoose: (reference) => {
          if (input.current) {
            input.current.value = reference;
            input.current.focus();
          }
        },
      }),
  ];
}

/** @param {{ models: Model[], membersDecide: boolean, atOnce: boolean }} props `atOnce` without a notice period */
export function Models({ models, membersDecide, atOnce }) {
  const action = useAction();
  return h(
    "section",
    { "aria-labelledby": "models" },
    h("h2", { id: "models" }, t("models")),
    membersDecide && h("p", {}, t("membersChooseModels")),
    models.length === 0 && h("p", {}, t("noModels")),
    h(
      "ul",
      { class: "rows" },
      models.map((model) => {
        const path = `v1/models/${encodeURIComponent(model.id)}/withdrawal`;
        const withdrawn = model.withdrawn_at > 0;
        return h(
          "li",
          { key: model.id },
          h(
            "span",
            {},
            h(ModelTitle, { model }),
            withdrawn && h("small", {}, t("withdrawn", { when: formatTime(model.withdrawn_at) })),
          ),
          h(
            "button",
            {
              type: "button",
              disabled: action.busy,
              "aria-label": `${t(model.pinned ? "unpin" : "pin")}: ${model.name}`,
              onClick: () =>
                action.run(() =>
                  sendJson(
                    model.pinned ? "DELETE" : "POST",
                    `v1/models/${encodeURIComponent(model.id)}/pin`,
                  ),
                ),
            },
            t(model.pinned ? "unpin" : "pin"),
          ),
          !membersDecide &&
            h(ConfirmButton, {
              key: String(withdrawn),
              label: t(withdrawn ? "cancelWithdrawal" : atOnce ? "removeModel" : "withdraw"),
              name: withdrawn
                ? `${t("cancelWithdrawal")}: ${model.name}`
                : t(atOnce ? "removeModelNamed" : "withdrawNamed", { model: model.name }),
              reason: atOnce ? undefined : "optional",
              warning: atOnce && !withdrawn ? t("removeModelWarning") : undefined,
              onConfirm: (reason) =>
                withdrawn
                  ? sendJson("DELETE", withReason(path, reason))
                  : sendJson("POST", withReason(path, reason), {}),
            }),
        );
      }),
    ),
    action.error,
    h(Publishing, { models, membersDecide }),
  );
}
