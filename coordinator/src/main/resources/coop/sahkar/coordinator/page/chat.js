// The page to talk with a model.

import { ask } from "./asking.js";
import { chats, newId, running } from "./chats.js";
import { Composer } from "./composer.js";
import { h, useEffect, useLayoutEffect, useMemo, useRef, useState } from "./lib.js";
import { Said } from "./message.js";
import { get, Refusal } from "./server.js";
import { Shelf } from "./shelf.js";
import { isolated, number, spoken, t } from "./texts.js";

/** @typedef {import("./chats.js").Chat} Chat */
/** @typedef {{ id: string, name: string, ready: boolean }} Model */

const LOOK_MILLIS = 15_000;
const RETRY_MILLIS = 3_000;

/** So many messages are drawn at first, and more when the reader wishes: a long chat stays fast. */
const DRAWN = 40;

/** Within this of the end a reader is taken to be there, in pixels. */
const NEAR_END = 60;

/** The models that can answer now, null until they are known; and whether nobody says so. */
function useModels() {
  const [models, setModels] = useState(/** @type {Model[] | null} */ (null));
  const [away, setAway] = useState(false);
  useEffect(() => {
    const look = async () => {
      try {
        const list = await get("v1/models");
        setModels(list.data.filter((/** @type {Model} */ model) => model.ready));
        setAway(false);
      } catch (problem) {
        setAway(!(problem instanceof Refusal));
        if (problem instanceof Refusal && problem.status === 401) {
          dispatchEvent(new Event("sahkar-key"));
        }
      }
    };
    look();
    const timer = setInterval(() => document.hidden || look(), away ? RETRY_MILLIS : LOOK_MILLIS);
    addEventListener("sahkar-key-set", look);
    return () => {
      clearInterval(timer);
      removeEventListener("sahkar-key-set", look);
    };
  }, [away]);
  return { models, away };
}

/**
 * Which chat is shown; null for a new one. The browser's history keeps it, so that a page that is
 * loaded again shows the same one, and "back" the one before.
 * @returns {[string | null, (id: string | null, anew: boolean) => void]} anew: whether "back" leads
 *     to what is shown now
 */
function useChosen() {
  const kept = () => history.state?.chat ?? null;
  const [chosen, setChosen] = useState(kept);
  useEffect(() => {
    const moved = () => setChosen(kept());
    addEventListener("popstate", moved);
    return () => removeEventListener("popstate", moved);
  }, []);
  const choose = (/** @type {string | null} */ id, /** @type {boolean} */ anew) => {
    if (id !== kept()) {
      history[anew ? "pushState" : "replaceState"]({ chat: id }, "");
    }
    setChosen(id);
  };
  return [chosen, choose];
}

function nearEnd() {
  return scrollY + innerHeight >= document.documentElement.scrollHeight - NEAR_END;
}

/**
 * Follows the text while the reader is at its end, and leaves alone whoever reads further up.
 * @param {unknown} shown what, when it changes, may have made the page longer
 * @param {string} id the chat's
 * @param {boolean} hidden whether another page is seen; who comes back finds the same place
 */
function useEnd(shown, id, hidden) {
  const atEnd = useRef(true);
  const place = useRef(0);
  const seen = useRef(false);
  seen.current = !hidden;
  const [away, setAway] = useState(false);
  const end = () => {
    scrollTo({ top: document.documentElement.scrollHeight });
    place.current = scrollY;
  };
  useEffect(() => {
    const look = () => {
      if (!seen.current) {
        return;
      }
      place.current = scrollY;
      atEnd.current = nearEnd();
      setAway(!atEnd.current);
    };
    addEventListener("scroll", look, { passive: true });
    return () => removeEventListener("scroll", look);
  }, []);
  useLayoutEffect(() => {
    atEnd.current = true;
    place.current = 0;
  }, [id]);
  useLayoutEffect(() => {
    if (hidden) {
      return;
    }
    if (atEnd.current) {
      end();
    } else {
      scrollTo({ top: place.current });
    }
  }, [hidden]);
  useLayoutEffect(() => {
    // Scrolling is told a frame later: the reader may have gone up already.
    const left = scrollY < place.current - NEAR_END && !nearEnd();
    if (atEnd.current && seen.current && !left) {
      end();
    }
  }, [shown]);
  return { away, end };
}

/** What is said before the first message: above all, who can read it. */
function Welcome() {
  const local = ["localhost", "127.0.0.1", "[::1]"].includes(location.hostname);
  return h(
    "div",
    { class: "welcome" },
    h("h1", {}, t("hello")),
    h(
      "p",
      {},
      t("readers", { host: location.host }),
      !isSecureContext && !local && ` ${t("open")}`,
    ),
    chats.kept && h("p", { class: "quiet" }, t("keptHere")),
  );
}

/** @param {{ models: Model[], model: string, chat: Chat, change: (chat: Partial<Chat>) => void }} props */
function Setup({ models, model, chat, change }) {
  return h(
    "div",
    { class: "setup" },
    models.length > 0 &&
      h(
        "label",
        {},
        t("model"),
        " ",
        h(
          "select",
          {
            value: model,
            onChange: (/** @type {any} */ event) => change({ model: event.target.value }),
          },
          models.map((one) => h("option", { value: one.id, key: one.id }, one.id)),
        ),
      ),
    // Offered when the model was seen to think: no list says which do.
    (chat.quick || chat.messages.some((message) => message.thought)) &&
      h(
        "label",
        {},
        h("input", {
          type: "checkbox",
          checked: chat.quick,
          onChange: (/** @type {any} */ event) => change({ quick: event.target.checked }),
        }),
        " ",
        t("quick"),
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
        onInput: (/** @type {any} */ event) => change({ system: event.target.value }),
      }),
    ),
  );
}

/** @returns {Chat} */
function blank() {
  return { id: newId(), title: "", model: "", system: "", changed: Date.now(), messages: [] };
}

/** @param {{ hidden: boolean }} props */
export function ChatPage({ hidden }) {
  const [, changed] = useState(0);
  const [draft, setDraft] = useState(blank);
  const [chosen, choose] = useChosen();
  const { models, away: silent } = useModels();
  useEffect(() => {
    const listener = () => changed((count) => count + 1);
    chats.listeners.add(listener);
    return () => {
      chats.listeners.delete(listener);
    };
  }, []);

  const chat = (chosen !== null && chats.get(chosen)) || draft;
  const offered = models ?? [];
  const model = offered.some((one) => one.id === chat.model) ? chat.model : (offered[0]?.id ?? "");
  const busy = running.get(chat.id);
  const [wish, setWish] = useState({ id: "", count: DRAWN });
  const drawn = wish.id === chat.id ? wish.count : DRAWN;
  // Not reckoned anew with each message: what somebody reads stays where it is.
  const earlier = useMemo(() => Math.max(0, chat.messages.length - drawn), [chat.id, drawn]);
  const { away, end } = useEnd(chat.messages, chat.id, hidden);
  useEffect(() => {
    const whole = () => setWish({ id: chat.id, count: chat.messages.length });
    addEventListener("beforeprint", whole);
    return () => removeEventListener("beforeprint", whole);
  }, [chat]);

  const change = (/** @type {Partial<Chat>} */ part) => {
    const now = { ...chat, ...part };
    if (chats.get(chat.id)) {
      chats.put(now);
    } else {
      setDraft(now);
    }
  };
  /** @param {import("./chats.js").Message[]} messages */
  const go = (messages) => {
    chats.put({ ...chat, messages, changed: Date.now() });
    ask(chat.id, model);
    if (chat === draft) {
      choose(chat.id, false);
      setDraft(blank());
    }
    end();
  };
  const say = (/** @type {string} */ text) => go([...chat.messages, { role: "user", text }]);
  const actions = useRef(/** @type {any} */ ({}));
  Object.assign(actions.current, {
    edit: (/** @type {number} */ at, /** @type {string} */ text) =>
      go([...chat.messages.slice(0, at), { role: "user", text }]),
    again: (/** @type {number} */ at) => go(chat.messages.slice(0, at)),
    more: () => say(t("goOn")),
  });

  return h(
    "div",
    { class: "talk", hidden },
    h(Shelf, {
      chosen: chat.id,
      choose: (id) => {
        choose(id, true);
        if (id === null) {
          setDraft({ ...blank(), model: chat.model, quick: chat.quick });
        }
      },
    }),
    h(
      "main",
      { id: hidden ? undefined : "content" },
      chat.messages.length === 0
        ? h(Welcome, {})
        : h("h1", { class: "unseen", dir: "auto" }, chat.title || t("untitled")),
      h(Setup, { models: offered, model, chat, change }),
      chat.model && model && chat.model !== model && chat.messages.length > 0
        ? h("p", { class: "note" }, t("modelGone", { model: isolated(model) }))
        : null,
      earlier > 0 &&
        h(
          "button",
          {
            type: "button",
            class: "newest",
            onClick: () => setWish({ id: chat.id, count: drawn + DRAWN }),
          },
          `↑ ${t("earlier")} (${number(earlier)})`,
        ),
      h(
        "ol",
        { class: "messages" },
        chat.messages.slice(earlier).map((message, place) => {
          const at = earlier + place;
          const last = at === chat.messages.length - 1;
          return h(Said, {
            key: `${chat.id} ${at}`,
            message,
            number: at,
            idle: !busy,
            last,
            doing: last && busy ? busy.doing : null,
            actions: actions.current,
            language: spoken(),
          });
        }),
      ),
      // Screen readers say what is new here, and an answer is too long for that while it grows.
      h(
        "p",
        { class: "unseen", role: "status" },
        !busy && chat.messages.length > 0 && !chat.messages.at(-1)?.ended && t("answered"),
      ),
      h(
        "div",
        { class: "foot" },
        away &&
          chat.messages.length > 0 &&
          h("button", { type: "button", class: "newest", onClick: end }, `↓ ${t("newest")}`),
        silent && h("p", { class: "problem", role: "status" }, t("away")),
        !silent &&
          models?.length === 0 &&
          h("p", { class: "problem", role: "status" }, t("noModel")),
        h(Composer, {
          busy: busy !== undefined,
          ready: model !== "",
          send: say,
          stop: () => busy?.stop.abort(),
        }),
      ),
    ),
  );
}
