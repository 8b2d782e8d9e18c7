// The bar above a chat, with its model and its settings.

import { reasoningOf } from "./chats.js";
import { formatPercent, t } from "./i18n.js";
import { h } from "./lib.js";
import { defaultSampling, SamplingSettings } from "./sampling.js";

/** @typedef {import("./chats.js").Chat} Chat */
/** @typedef {import("./chat.js").Model} Model */

export const SETTINGS_ID = "chat-settings";

/** The model's name, with its state unless it is ready. @param {Model} model */
function describeModel({ id, state, load_percent = 0, needs_anyone }) {
  const states = /** @type {Record<string, string>} */ ({
    on_demand: t("model_on_demand"),
    loading: t("model_loading", { percent: formatPercent(load_percent, 100) }),
    unavailable: t("model_unavailable"),
    gone: t("modelGone"),
  });
  const notes = [states[state], needs_anyone && t("needsAnyone")].filter(Boolean);
  return notes.length > 0 ? `${id} (${notes.join(", ")})` : id;
}

/** @param {{ models: Model[], model: string, onChange: (chat: Partial<Chat>) => void }} props */
function ModelPicker({ models, model, onChange }) {
  const gone = model !== "" && !models.some((candidate) => candidate.id === model);
  const options = gone ? [{ id: model, name: model, state: "gone" }, ...models] : models;
  return options.length === 0
    ? null
    : h(
        "label",
        { class: "model-picker" },
        h("span", { class: "visually-hidden" }, t("model")),
        h(
          "select",
          {
            value: model,
            onChange: (/** @type {any} */ event) => onChange({ model: event.target.value }),
          },
          options.map((candidate) =>
            h("option", { value: candidate.id, key: candidate.id }, describeModel(candidate)),
          ),
        ),
      );
}

/**
 * @param {{ models: Model[], model: string, chat: Chat, onChange: (chat: Partial<Chat>) => void,
 *     children?: import("./lib.js").Children }} props
 */
export function ChatBar({ models, model, chat, onChange, children }) {
  return h(
    "div",
    { class: "chat-bar" },
    h(ModelPicker, { models, model, onChange }),
    h(
      "button",
      { type: "button", class: "settings-toggle", popovertarget: SETTINGS_ID },
      t("chatSettings"),
    ),
    h(ChatSettings, { models, model, chat, onChange }, children),
  );
}

/** @param {Parameters<typeof ChatBar>[0]} props */
function ChatSettings({ models, model, chat, onChange, children }) {
  const details = models.find((one) => one.id === model);
  return h(
    "div",
    { id: SETTINGS_ID, class: "chat-settings", popover: "auto" },
    details?.reasoning_optional &&
      h(
        "label",
        {},
        t("reasoning"),
        " ",
        h(
          "select",
          {
            name: "reasoning",
            value: reasoningOf(chat),
            onChange: (/** @type {any} */ event) => onChange({ reasoning: event.target.value }),
          },
          h("option", { value: "" }, t("reasoningDefault")),
          h("option", { value: "on" }, t("enableReasoning")),
          h("option", { value: "off" }, t("disableReasoning")),
        ),
      ),
    h(
      "label",
      { class: chat.system ? "changed" : undefined },
      t("system"),
      h("textarea", {
        placeholder: t("systemHint"),
        rows: 2,
        dir: "auto",
        value: chat.system,
        onInput: (/** @type {any} */ event) => onChange({ system: event.target.value }),
      }),
    ),
    h(SamplingSettings, {
      defaults: shownSampling(models, model),
      reasons: details?.reasoning === true,
    }),
    children,
  );
}

/**
 * @param {Model[]} models
 * @param {string} id
 */
function shownSampling(models, id) {
  const model = models.find((one) => one.id === id);
  return { ...defaultSampling(model), ...model?.defaults };
}
