// Entry point: the page header, routing, and the subscription to pool state.

import { Notices, useAbout } from "./about.js";
import { getApiKey, streamEvents } from "./api.js";
import { ChatPage } from "./chat.js";
import { rememberedOwner, useChatOwner } from "./chat-owner.js";
import { chats } from "./chats.js";
import { formatNumber, getLanguage, setLanguage, t } from "./i18n.js";
import { h, render, useEffect, useRef, useState } from "./lib.js";
import { ReplacementWarning, useMembership } from "./membership.js";
import { isUnauthorized, RETRY_MILLIS, useFetch, useResource } from "./requests.js";
import { SignInPrompt, useDeviceLink } from "./sign-in-prompt.js";
import { LANGUAGES } from "./translations.js";

/** @typedef {"chat" | "pool" | "join" | "together" | "operate" | "account" | "invite" | "help"} Page */

const PAGES = /** @type {const} */ ([
  "pool",
  "join",
  "together",
  "operate",
  "account",
  "invite",
  "help",
]);

/** The polling intervals for proposals and devices: on the page that lists them, and elsewhere. */
const ACTIVE_POLL_MILLIS = 5_000;
const IDLE_POLL_MILLIS = 60_000;

/**
 * Loads a page's modules on first use, which keeps the chat page small.
 * @template {object} P
 * @param {() => Promise<import("preact").FunctionComponent<P>>} load
 * @returns {import("preact").FunctionComponent<P>}
 */
function lazyPage(load) {
  /** @type {import("preact").FunctionComponent<P> | undefined} */
  let component;
  return function LazyPage(props) {
    const [settled, setSettled] = useState(false);
    useEffect(() => {
      load().then(
        (loaded) => {
          component = loaded;
          setSettled(true);
        },
        () => setSettled(true),
      );
    }, []);
    if (component) {
      return h(component, props);
    }
    return "hidden" in props && props.hidden
      ? null
      : h(
          "main",
          { id: "content", class: "page" },
          settled && h("p", { class: "error", role: "alert" }, t("pageNotLoaded")),
        );
  };
}

const AccountPage = lazyPage(async () => (await import("./account.js")).AccountPage);
const DeviceLinkPage = lazyPage(async () => (await import("./sign-in.js")).DeviceLinkPage);
const InvitePage = lazyPage(async () => (await import("./invite.js")).InvitePage);
const HelpPage = lazyPage(async () => (await import("./help.js")).HelpPage);
const JoinPage = lazyPage(async () => (await import("./join.js")).JoinPage);
const PoolPage = lazyPage(async () => (await import("./pool.js")).PoolPage);
const GovernancePage = lazyPage(async () => (await import("./governance.js")).GovernancePage);
const OperatePage = lazyPage(async () => (await import("./operate.js")).OperatePage);

/** @returns {Page} */
function currentPage() {
  const name = location.pathname.split("/").pop();
  return PAGES.find((page) => page === name) ?? "chat";
}

/**
 * Subscribes to pool state while `enabled`. Returns `unreachable: true` if the coordinator is unreachable.
 * @param {boolean} enabled
 */
function usePool(enabled) {
  const [pool, setPool] = useState(/** @type {import("./pool.js").Pool | null} */ (null));
  const [unreachable, setUnreachable] = useState(false);
  const [attempt, setAttempt] = useState(0);
  useEffect(() => {
    if (!enabled) {
      return undefined;
    }
    const controller = new AbortController();
    /** @type {ReturnType<typeof setTimeout> | undefined} */
    let timer;
    const subscribe = async () => {
      try {
        await streamEvents("v1/pool/events", { signal: controller.signal }, (data) => {
          setUnreachable(false);
          setPool(JSON.parse(data));
        });
      } catch (error) {
        if (isUnauthorized(error)) {
          dispatchEvent(new Event("sahkar-key-required"));
          return;
        }
        setUnreachable(!controller.signal.aborted);
      }
      if (!controller.signal.aborted) {
        timer = setTimeout(() => setAttempt((count) => count + 1), RETRY_MILLIS);
      }
    };
    const onKeySet = () => setAttempt((count) => count + 1);
    addEventListener("sahkar-key-set", onKeySet);
    subscribe();
    return () => {
      removeEventListener("sahkar-key-set", onKeySet);
      clearTimeout(timer);
      controller.abort();
    };
  }, [enabled, attempt]);
  return { pool, unreachable: enabled && unreachable };
}

/** A suspended user waits for the end of it. @param {import("./governance.js").Account | null} account */
function accountPollMillis(account) {
  return account?.suspension ? ACTIVE_POLL_MILLIS : IDLE_POLL_MILLIS;
}

/**
 * The account of this browser's API key; null without a valid key, undefined until it is known.
 * @param {Page} page an operator may have changed the account since the last one
 */
function useAccount(page) {
  const { value, failure, reload } = useResource(
    getApiKey() ? "v1/account" : "",
    accountPollMillis,
    page,
  );
  /** @type {import("./governance.js").Account | null | undefined} */
  const account = !getApiKey() || isUnauthorized(failure) ? null : (value ?? undefined);
  return {
    loadedAccount: account,
    reloadAccount: reload,
    accountFailed: account === undefined && failure !== null,
  };
}

/** Counts the proposals that await the user's vote. @param {{ proposals: import("./proposal.js").ProposalData[] }} props */
function PendingVotes({ proposals }) {
  const count = proposals.filter(
    (proposal) => proposal.may_vote && proposal.own_vote === null,
  ).length;
  const label = t("pendingVotes", { count });
  return count === 0
    ? null
    : h(
        "span",
        { class: "pending-votes", role: "img", title: label, "aria-label": label },
        formatNumber(count),
      );
}

/**
 * Moves focus without changing the URL, because history entries are for pages and chats.
 * @param {MouseEvent} event
 */
function skipToContent(event) {
  event.preventDefault();
  const content = /** @type {HTMLElement} */ (document.getElementById("content"));
  content.tabIndex = -1;
  content.focus();
}

/**
 * Follows a link to another of our pages without a reload, which would end a streaming response.
 * @param {MouseEvent} event
 */
function followLink(event) {
  const link = /** @type {Element} */ (event.target).closest("a");
  const modified = event.ctrlKey || event.metaKey || event.shiftKey;
  if (
    !link?.href ||
    link.target ||
    modified ||
    event.defaultPrevented ||
    link.getAttribute("href")?.startsWith("#")
  ) {
    return;
  }
  const target = link.href.replace(/[?#].*/, "");
  if (["./", ...PAGES].some((page) => new URL(page, location.href).href === target)) {
    event.preventDefault();
    history.pushState(history.state, "", link.href);
    dispatchEvent(new PopStateEvent("popstate"));
    scrollTo({ top: 0 });
  }
}

/** Tells the stylesheet the header's height, which depends on the language and the screen. */
function measureHeader(/** @type {HTMLElement | null} */ header) {
  if (header) {
    const { style } = document.documentElement;
    new ResizeObserver(() =>
      style.setProperty("--header", `${header.getBoundingClientRect().height}px`),
    ).observe(header);
  }
}

function App() {
  // A page that reads its section and filters from the URL starts afresh at each visit.
  const [visit, setVisit] = useState(0);
  const page = currentPage();
  const [, setLanguageState] = useState(getLanguage);
  const { pool, unreachable } = usePool(page === "pool" || page === "operate");
  const about = useAbout();
  // This page stays mounted after a visit, because it shows a new API key only once.
  const visitedInvite = useRef(false);
  visitedInvite.current ||= page === "invite";
  const { fragment, close } = useDeviceLink();
  const addsDevice = page === "account" && fragment !== "";
  const { loadedAccount, reloadAccount, accountFailed } = useAccount(page);
  const departures = useChatOwner(loadedAccount);
  const account = loadedAccount ?? null;
  const loaded = loadedAccount !== undefined;
  const pollMillis = (/** @type {Page} */ name) =>
    page === name ? ACTIVE_POLL_MILLIS : IDLE_POLL_MILLIS;
  const membership = useMembership(account, pollMillis("account"));
  const proposals = useFetch(
    membership || page === "together" ? "v1/proposals" : "",
    pollMillis("together"),
  );
  /** @type {import("./proposal.js").ProposalData[]} */
  const allProposals = proposals.value?.data ?? [];
  const adopted = allProposals.filter((proposal) => proposal.outcome === "adopted");
  useEffect(() => {
    // An adopted proposal may have changed this account's vote or role.
    if (membership && adopted.length > 0) {
      reloadAccount();
      membership.reload();
    }
  }, [adopted.map((proposal) => proposal.id).join()]);

  useEffect(() => {
    const onPopState = () => setVisit((count) => count + 1);
    addEventListener("popstate", onPopState);
    addEventListener("click", followLink);
    return () => {
      removeEventListener("popstate", onPopState);
      removeEventListener("click", followLink);
    };
  }, []);
  useEffect(() => {
    document.title = `${t(page)} · ${about?.name || "Sahkar"}`;
  });
  /** @param {Page} name @param {string} href */
  const link = (name, href) =>
    h(
      "a",
      { href, "aria-current": page === name ? "page" : undefined },
      t(name),
      name === "together" && h(PendingVotes, { proposals: allProposals }),
    );
  return [
    h("a", { class: "skip", href: "#content", onClick: skipToContent }, t("skip")),
    h(
      "header",
      { ref: measureHeader },
      h(
        "span",
        { class: "brand" },
        h("bdi", {}, about?.name || "Sahkar"),
        " ",
        h("span", { lang: "hi" }, "सहकार"),
      ),
      h(
        "nav",
        { "aria-label": "Sahkar" },
        link("chat", "./"),
        link("pool", "pool"),
        link("join", "join"),
        link("together", "together"),
        link("account", "account"),
        (account?.role === "operator" || page === "operate") && link("operate", "operate"),
      ),
      link("help", "help"),
      h(
        "select",
        {
          "aria-label": t("language"),
          value: getLanguage(),
          onChange: (/** @type {any} */ event) => {
            setLanguage(event.target.value);
            setLanguageState(getLanguage());
          },
        },
        Object.entries(LANGUAGES).map(([tag, name]) =>
          h("option", { value: tag, lang: tag, key: tag }, name),
        ),
      ),
    ),
    (unreachable || accountFailed) &&
      h("p", { class: "error offline", role: "status" }, t("coordinatorOffline")),
    h(Notices, { about, account }),
    membership && h(ReplacementWarning, { membership }),
    page !== "invite" && !addsDevice && h(SignInPrompt, { about }),
    h(ChatPage, {
      key: `chat ${departures}`,
      about,
      account: loadedAccount,
      hidden: page !== "chat",
    }),
    page === "pool" && h(PoolPage, { about, account, pool }),
    page === "join" && loaded && h(JoinPage, { about, account }),
    addsDevice && h(DeviceLinkPage, { key: fragment, fragment, account, onClose: close }),
    page === "account" &&
      !addsDevice &&
      loaded &&
      h(AccountPage, { about, account, membership, reloadAccount }),
    // Without a key, it would lose its state whenever the chat page's key changes.
    visitedInvite.current &&
      h(InvitePage, { key: "invite", about, account, membership, hidden: page !== "invite" }),
    page === "help" && h(HelpPage, { visit }),
    page === "together" &&
      loaded &&
      h(GovernancePage, { key: visit, about, account, membership, proposals }),
    page === "operate" &&
      loaded &&
      h(OperatePage, { key: visit, about, account, membership, pool }),
  ];
}

await chats.load();
chats.setOwner(rememberedOwner());
render(h(App, {}), /** @type {HTMLElement} */ (document.getElementById("app")));
