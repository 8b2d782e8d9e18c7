// The chat page.

import { AboutPool, AccountRequired, AtAGlance, Contact, explanationFor } from "./about.js";
import { ApiError, getApiKey, getJson } from "./api.js";
import { Absences } from "./capacity.js";
import { WARNING_READ_SETTING } from "./chat-owner.js";
import { ChatBar, SETTINGS_ID } from "./chat-settings.js";
import { activeRequests, chats, newId, reasoningOf } from "./chats.js";
import { requestCompletion } from "./completion.js";
import { Composer, focusComposer } from "./composer.js";
import { bidiIsolate, formatNumber, getLanguage, t } from "./i18n.js";
import { h, useEffect, useLayoutEffect, useMemo, useRef, useState } from "./lib.js";
import { ChatMessage } from "./message.js";
import { RETRY_MILLIS, useFetch } from "./requests.js";
import { defaultSampling } from "./sampling.js";
import { allowsAnyone, ServedBySetting, useServedBy } from "./served-by.js";
import { loadSetting, saveSetting } from "./settings.js";
import { ChatList } from "./sidebar.js";
import { addVersion, selectVersion } from "./versions.js";

/** @typedef {import("./chats.js").Chat} Chat */
/** @typedef {{ id: string, name: string, state: string, encoder?: boolean, vision?: boolean,
 *     load_percent?: number, explanation?: string, sampling?: Record<string, number>,
 *     defaults?: Record<string, number>, needs_anyone?: boolean, reasoning?: boolean,
 *     reasoning_optional?: boolean }} Model */
/** @typedef {import("./governance.js").Account} Account */

const POLL_MILLIS = 15_000;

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
    atBottom.current = true;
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
  const stopFollowing = () => {
    atBottom.current = false;
  };
  return { scrolledUp, scrollToBottom, stopFollowing };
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

/** In full until the user has sent a message, and then as one line. */
function StrangersWarning() {
  const props = { class: "caution public-warning" };
  return loadSetting(WARNING_READ_SETTING)
    ? h("details", props, h("summary", {}, t("publicWarningBrief")), t("publicWarning"))
    : h("p", props, t("publicWarning"));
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
  const firstShown = useMemo(
    () => Math.max(0, chat.messages.length - visibleCount),
    [chat.id, visibleCount],
  );
  // Another tab may have turned to a shorter version.
  const hiddenCount = firstShown < chat.messages.length ? firstShown : 0;
  const { scrolledUp, scrollToBottom, stopFollowing } = useAutoScroll(
    chat.messages,
    chat.id,
    hidden,
  );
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
  /**
   * @param {import("./chats.js").Message[]} messages
   * @param {number} [index] the response of which to request another version
   */
  const submit = (messages, index) => {
    if (anyone) {
      saveSetting(WARNING_READ_SETTING, "yes");
    }
    const withoutErrors = messages.map((one) => (one.retry ? { ...one, retry: undefined } : one));
    chats.put({ ...chat, messages: withoutErrors, changed: Date.now() });
    const sampling = defaultSampling(chatModels.find((one) => one.id === model));
    requestCompletion(chat.id, model, sampling, index);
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
    edit: (/** @type {number} */ index, /** @type {string} */ text) => {
      const { images } = chat.messages[index];
      submit(addVersion(chat.messages, index, { role: "user", text, ...(images && { images }) }));
    },
    regenerate: (/** @type {number} */ index) => submit(chat.messages, index),
    selectVersion: (/** @type {number} */ index, /** @type {number} */ version) => {
      stopFollowing();
      updateChat({ messages: selectVersion(chat.messages, index, version) });
    },
    continueResponse: () => sendMessage(t("continue")),
  });

  return h(
    "div",
    { class: chat.messages.length > 0 && !locked ? "chat-page begun" : "chat-page", hidden },
    h(ChatList, {
      selectedId: chat.id,
      hidden,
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
      !locked &&
        h(
          ChatBar,
          {
            models: anyone
              ? chatModels.map((one) => ({ ...one, needs_anyone: false }))
              : chatModels,
            model: models ? model : "",
            chat,
            onChange: updateChat,
          },
          h(ServedBySetting, { value: servedBy, onChange: setServedBy }),
        ),
      locked
        ? h(KeyRequired, { about })
        : chat.messages.length === 0
          ? h(Welcome, { about, ready, hidden, onSend: sendMessage })
          : h("h1", { class: "visually-hidden", dir: "auto" }, chat.title || t("untitled")),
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
            about,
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
        !chats.persistent &&
          h(
            "p",
            { class: "error", role: "status" },
            t(chats.database ? "storageFull" : "storageUnavailable"),
          ),
        unreachable && h("p", { class: "error", role: "status" }, t("coordinatorOffline")),
        !unreachable &&
          !locked &&
          models &&
          !ready &&
          h(Outage, { models, model, account: account ?? null }),
        !locked && anyone && h(StrangersWarning, {}),
        !anyone &&
          chatModels.some((candidate) => candidate.id === model && candidate.needs_anyone) &&
          h(
            "p",
            { class: "caution" },
            t("needsAnyoneHint"),
            " ",
            h(
              "button",
              { type: "button", class: "link", popovertarget: SETTINGS_ID },
              t("chatSettings"),
            ),
          ),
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
