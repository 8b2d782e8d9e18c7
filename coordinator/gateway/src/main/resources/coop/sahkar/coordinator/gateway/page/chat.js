// The chat page.

import {
  AboutPool,
  AccountRequired,
  AtAGlance,
  Contact,
  explanationFor,
  PublicWarning,
} from "./about.js";
import { ApiError, getApiKey, getJson } from "./api.js";
import { Absences } from "./capacity.js";
import { activeRequests, chats, newId, reasoningOf } from "./chats.js";
import { requestCompletion } from "./completion.js";
import { Composer, focusComposer } from "./composer.js";
import { bidiIsolate, formatNumber, formatPercent, getLanguage, t } from "./i18n.js";
import { h, useEffect, useLayoutEffect, useMemo, useRef, useState } from "./lib.js";
import { ChatMessage } from "./message.js";
import { useFetch } from "./requests.js";
import { defaultSampling, SamplingSettings } from "./sampling.js";
import { allowsAnyone, ServedBySetting, useServedBy } from "./served-by.js";
import { ChatList } from "./sidebar.js";

/** @typedef {import("./chats.js").Chat} Chat */
/** @typedef {{ id: string, name: string, state: string, encoder?: boolean, vision?: boolean,
 *     load_percent?: number, explanation?: string, sampling?: Record<string, number>,
 *     defaults?: Record<string, number>, needs_anyone?: boolean, reasoning?: boolean,
 *     reasoning_optional?: boolean }} Model */
/** @typedef {import("./governance.js").Account} Account */

const POLL_MILLIS = 15_000;
const RETRY_MILLIS = 3_000;

/** The number of messages rendered at first and added on request. Keeps long chats fast. */
const MESSAGES_PER_PAGE = 40;

const BOTTOM_THRESHOLD_PIXELS = 60;

const STARTER_PROMPTS = /** @type {const} */ ([
  "starterExplain",
  "starterWrite",
  "starterPlan",
  "starterCode",
]);

/** @param {Model | undefined} model */
function canAnswer(model) {
  return model !== undefined && model.state !== "unavailable";
}

/**
 * Polls for the chat models (null until loaded). `unreachable` is true if the coordinator is
 * unreachable.
 * @param {boolean} enabled
 */
function useModels(enabled) {
  const [models, setModels] = useState(/** @type {Model[] | null} */ (null));
  const [unreachable, setUnreachable] = useState(false);
  useEffect(() => {
    if (!enabled) {
      return undefined;
    }
    const refresh = async () => {
      try {
        const list = await getJson("v1/models");
        /** @type {Model[]} */
        const chatModels = list.data.filter((/** @type {Model} */ model) => !model.encoder);
        // The first one is the default, which should not make another model give way.
        const rank = (/** @type {Model} */ model) =>
          !canAnswer(model) ? 3 : model.id === "default" ? 0 : model.state === "ready" ? 1 : 2;
        setModels(chatModels.sort((a, b) => rank(a) - rank(b)));
        setUnreachable(false);
      } catch (error) {
        setUnreachable(!(error instanceof ApiError));
        if (error instanceof ApiError && error.status === 401) {
          dispatchEvent(new Event("sahkar-key-required"));
        }
      }
    };
    refresh();
    const timer = setInterval(
      () => document.hidden || refresh(),
      unreachable ? RETRY_MILLIS : POLL_MILLIS,
    );
    addEventListener("sahkar-key-set", refresh);
    return () => {
      clearInterval(timer);
      removeEventListener("sahkar-key-set", refresh);
    };
  }, [enabled, unreachable]);
  return { models, unreachable };
}

/**
 * The id of the selected chat; null for a new chat. It is stored in the browser history, so a
 * reload shows the same chat and "back" shows the previous one.
 * @returns {[string | null, (id: string | null, pushHistory: boolean) => void]} with
 *     `pushHistory`, "back" returns to the chat that is shown now
 */
function useSelectedChat() {
  const idFromHistory = () => history.state?.chat ?? null;
  const [selectedId, setSelectedId] = useState(idFromHistory);
  useEffect(() => {
    const onPopState = () => setSelectedId(idFromHistory());
    addEventListener("popstate", onPopState);
    return () => removeEventListener("popstate", onPopState);
  }, []);
  const selectChat = (/** @type {string | null} */ id, /** @type {boolean} */ pushHistory) => {
    if (id !== idFromHistory()) {
      history[pushHistory ? "pushState" : "replaceState"]({ chat: id }, "");
    }
    setSelectedId(id);
  };
  return [selectedId, selectChat];
}

function isNearBottom() {
  return scrollY + innerHeight >= document.documentElement.scrollHeight - BOTTOM_THRESHOLD_PIXELS;
}

/**
 * Follows new text while the user is at the bottom, and keeps the position if they scrolled up.
 * @param {unknown[]} content the messages; the array is replaced whenever the page may have grown
 * @param {string} id the chat id
 * @param {boolean} hidden whether another page is shown; the position is restored on return
 */
function useAutoScroll(content, id, hidden) {
  const atBottom = useRef(true);
  const scrollTop = useRef(0);
  const visible = useRef(false);
  visible.current = !hidden;
  const [scrolledUp, setScrolledUp] = useState(false);
  const scrollToBottom = () => {
    scrollTo({ top: document.documentElement.scrollHeight });
    scrollTop.current = scrollY;
  };
  useEffect(() => {
    const onScroll = () => {
      if (!visible.current) {
        return;
      }
      scrollTop.current = scrollY;
      atBottom.current = isNearBottom();
      setScrolledUp(!atBottom.current);
    };
    addEventListener("scroll", onScroll, { passive: true });
    return () => removeEventListener("scroll", onScroll);
  }, []);
  useLayoutEffect(() => {
    atBottom.current = true;
    scrollTop.current = 0;
  }, [id]);
  useLayoutEffect(() => {
    if (hidden) {
      return;
    }
    if (atBottom.current && content.length > 0) {
      scrollToBottom();
    } else {
      scrollTo({ top: scrollTop.current });
    }
  }, [hidden]);
  useLayoutEffect(() => {
    // Scroll events arrive a frame late, so the user may already have scrolled up.
    const userScrolledUp = scrollY < scrollTop.current - BOTTOM_THRESHOLD_PIXELS && !isNearBottom();
    if (content.length > 0 && atBottom.current && visible.current && !userScrolledUp) {
      scrollToBottom();
    }
  }, [content]);
  return { scrolledUp, scrollToBottom };
}

/**
 * What an open pool offers to a visitor.
 * @param {{ about: import("./about.js").About, totals: boolean }} props whether to load the totals
 */
function OpenPoolIntro({ about, totals }) {
  const pool = useFetch(totals ? "v1/pool" : "", POLL_MILLIS).value;
  return h(
    "div",
    { class: "open-pool" },
    h("h1", {}, t("welcomeTo", { pool: bidiIsolate(about.name || "Sahkar") })),
    about.description && h("p", { class: "lead", dir: "auto" }, about.description),
    h("p", {}, t("openPoolIntro")),
    h(
      "p",
      { class: "offers" },
      !about.lockdown && h("a", { class: "button primary", href: "invite" }, t("getFreeKey")),
      !about.lockdown &&
        about.guest_machines !== 0 &&
        h("a", { class: "button", href: "join" }, t("lendGpu")),
      h(
        "button",
        { type: "button", onClick: () => dispatchEvent(new Event("sahkar-key-required")) },
        t("keyEnter"),
      ),
    ),
    pool && h(AtAGlance, { pool, brief: true }),
    h(Contact, { about }),
  );
}

/**
 * The introduction shown before the first message: the pool, prompts to try, and who can read the
 * chat.
 * @param {{ about: import("./about.js").About | null, ready: boolean, hidden: boolean,
 *     onSend: (text: string) => void }} props
 */
function Welcome({ about, ready, hidden, onSend }) {
  const local = ["localhost", "127.0.0.1", "[::1]"].includes(location.hostname);
  return h(
    "div",
    { class: "welcome" },
    about?.open_signup && !getApiKey()
      ? h(OpenPoolIntro, { about, totals: !hidden })
      : [h("h1", {}, t("welcome")), h(AboutPool, { about })],
    ready &&
      h(
        "div",
        { class: "starters", role: "group", "aria-label": t("starters") },
        STARTER_PROMPTS.map((textKey) =>
          h(
            "button",
            {
              type: "button",
              key: textKey,
              onClick: () => {
                onSend(t(textKey));
                focusComposer();
              },
            },
            t(textKey),
          ),
        ),
      ),
    h(
      "p",
      { class: "muted" },
      t("privacyNotice", { host: location.host }),
      !isSecureContext && !local && ` ${t("unencrypted")}`,
    ),
    chats.persistent && h("p", { class: "muted" }, t("storedLocally")),
  );
}

/** @param {{ about: import("./about.js").About }} props */
function KeyRequired({ about }) {
  if (about.open_signup) {
    return h("div", { class: "welcome" }, h(OpenPoolIntro, { about, totals: false }));
  }
  return h(
    "div",
    { class: "welcome" },
    h("h1", {}, t("welcomeTo", { pool: bidiIsolate(about.name || "Sahkar") })),
    about.description && h("p", { dir: "auto" }, about.description),
    h(AccountRequired, { about, reason: "membersOnly" }),
  );
}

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
        t("model"),
        " ",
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
function ChatSettings({ models, model, chat, onChange, children }) {
  const details = models.find((one) => one.id === model);
  return h(
    "div",
    { class: "chat-settings" },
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
      "details",
      { open: chat.system !== "" },
      h("summary", {}, t("system")),
      h("textarea", {
        "aria-label": t("system"),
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

/**
 * Why the chat's model cannot answer, as far as this user may see it.
 * @param {{ models: Model[], model: string, account: Account | null }} props
 */
function Outage({ models, model, account }) {
  /** @type {import("./pool.js").Pool | null} */
  const pool = useFetch("v1/pool", POLL_MILLIS).value;
  const explanation = models.find((candidate) => candidate.id === model)?.explanation;
  return h(
    "div",
    { class: "error outage", role: "status" },
    h(
      "p",
      {},
      models.some(canAnswer) ? t("modelUnavailable", { model: bidiIsolate(model) }) : t("noModel"),
    ),
    explanation && [
      pool && h(Absences, { machines: pool.absent }),
      h("p", { lang: "en" }, explanationFor(explanation, account)),
    ],
  );
}

/** @returns {Chat} */
function newChat() {
  return { id: newId(), title: "", model: "", system: "", changed: Date.now(), messages: [] };
}

/**
 * @param {{ about: import("./about.js").About | null, account: Account | null | undefined,
 *     hidden: boolean }} props `account` is undefined while it loads
 */
export function ChatPage({ about, account, hidden }) {
  const [, setRevision] = useState(0);
  const [draft, setDraft] = useState(newChat);
  const [selectedId, selectChat] = useSelectedChat();
  const locked = about !== null && (about.key_required || about.lockdown === true) && !getApiKey();
  const [servedBy, setServedBy] = useServedBy();
  const anyone = allowsAnyone(
    servedBy,
    (account === null ? about : account)?.guests_serve === true,
  );
  const { models, unreachable } = useModels(
    about !== null && account !== undefined && !account?.suspension && !locked && !hidden,
  );
  useEffect(() => {
    const listener = () => setRevision((count) => count + 1);
    chats.listeners.add(listener);
    return () => {
      chats.listeners.delete(listener);
    };
  }, []);

  const chat = (selectedId !== null && chats.get(selectedId)) || draft;
  const chatModels = (!locked && models) || [];
  // Only the user changes a chat's model; an alias is how to ask for a substitute.
  const model = chat.model || (chatModels[0]?.id ?? "");
  const ready = canAnswer(chatModels.find((candidate) => candidate.id === model));
  const activeRequest = activeRequests.get(chat.id);
  const [expanded, setExpanded] = useState({ id: "", count: MESSAGES_PER_PAGE });
  const visibleCount = expanded.id === chat.id ? expanded.count : MESSAGES_PER_PAGE;
  // Not recomputed for each new message, so the text that the user is reading does not move.
  const hiddenCount = useMemo(
    () => Math.max(0, chat.messages.length - visibleCount),
    [chat.id, visibleCount],
  );
  const { scrolledUp, scrollToBottom } = useAutoScroll(chat.messages, chat.id, hidden);
  useEffect(() => {
    const showAll = () => setExpanded({ id: chat.id, count: chat.messages.length });
    addEventListener("beforeprint", showAll);
    return () => removeEventListener("beforeprint", showAll);
  }, [chat]);

  const updateChat = (/** @type {Partial<Chat>} */ changes) => {
    const updated = { ...chat, ...changes };
    if (chats.get(chat.id)) {
      chats.put(updated);
    } else {
      setDraft(updated);
    }
  };
  /** @param {import("./chats.js").Message[]} messages */
  const submit = (messages) => {
    chats.put({ ...chat, messages, changed: Date.now() });
    requestCompletion(chat.id, model, defaultSampling(chatModels.find((one) => one.id === model)));
    if (chat === draft) {
      selectChat(chat.id, false);
      setDraft(newChat());
    }
    scrollToBottom();
  };
  const sendMessage = (/** @type {string} */ text, /** @type {string[]} */ images = []) =>
    submit([...chat.messages, { role: "user", text, ...(images.length > 0 && { images }) }]);
  const actions = useRef(/** @type {any} */ ({}));
  Object.assign(actions.current, {
    edit: (/** @type {number} */ index, /** @type {string} */ text) =>
      submit([...chat.messages.slice(0, index), { ...chat.messages[index], text }]),
    regenerate: (/** @type {number} */ index) => submit(chat.messages.slice(0, index)),
    continueResponse: () => sendMessage(t("continue")),
  });

  return h(
    "div",
    { class: "chat-page", hidden },
    h(ChatList, {
      selectedId: chat.id,
      onSelect: (id) => {
        selectChat(id, true);
        if (id === null) {
          setDraft({ ...newChat(), model: chat.model, reasoning: reasoningOf(chat) });
        }
      },
    }),
    h(
      "main",
      { id: hidden ? undefined : "content" },
      !locked && models && h(ModelPicker, { models, model, onChange: updateChat }),
      locked
        ? h(KeyRequired, { about })
        : chat.messages.length === 0
          ? h(Welcome, { about, ready, hidden, onSend: sendMessage })
          : h("h1", { class: "visually-hidden", dir: "auto" }, chat.title || t("untitled")),
      !locked &&
        h(
          ChatSettings,
          { models: chatModels, model, chat, onChange: updateChat },
          h(ServedBySetting, { value: servedBy, onChange: setServedBy }),
        ),
      hiddenCount > 0 &&
        h(
          "button",
          {
            type: "button",
            class: "jump",
            onClick: () => setExpanded({ id: chat.id, count: visibleCount + MESSAGES_PER_PAGE }),
          },
          `↑ ${t("earlier")} (${formatNumber(hiddenCount)})`,
        ),
      h(
        "ol",
        { class: "messages" },
        chat.messages.slice(hiddenCount).map((message, offset) => {
          const index = hiddenCount + offset;
          const last = index === chat.messages.length - 1;
          return h(ChatMessage, {
            key: `${chat.id} ${index}`,
            message,
            index,
            idle: !activeRequest,
            last,
            status: last && activeRequest ? activeRequest.status : null,
            prefill: last ? activeRequest?.prefill : undefined,
            actions: actions.current,
            language: getLanguage(),
          });
        }),
      ),
      // A live region for screen readers. A streaming response is too long to announce, so only its
      // completion is.
      h(
        "p",
        { class: "visually-hidden", role: "status" },
        !activeRequest &&
          chat.messages.length > 0 &&
          !chat.messages.at(-1)?.ended &&
          t("responseComplete"),
      ),
      h(
        "div",
        { class: "chat-footer" },
        scrolledUp &&
          chat.messages.length > 0 &&
          h(
            "button",
            { type: "button", class: "jump", onClick: scrollToBottom },
            `↓ ${t("jumpToLatest")}`,
          ),
        unreachable && h("p", { class: "error", role: "status" }, t("coordinatorOffline")),
        !unreachable &&
          !locked &&
          models &&
          !ready &&
          h(Outage, { models, model, account: account ?? null }),
        !locked && anyone && h(PublicWarning, {}),
        !anyone &&
          chatModels.some((candidate) => candidate.id === model && candidate.needs_anyone) &&
          h("p", { class: "caution" }, t("needsAnyoneHint")),
        h(Composer, {
          busy: activeRequest !== undefined,
          ready,
          vision: chatModels.some((candidate) => candidate.id === model && candidate.vision),
          hidden,
          onSend: sendMessage,
          onStop: () => activeRequest?.controller.abort(),
        }),
      ),
    ),
  );
}
