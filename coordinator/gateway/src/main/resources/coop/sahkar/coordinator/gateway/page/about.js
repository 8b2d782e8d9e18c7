// What a pool says about itself: its profile, totals, notice and terms, and how to get an account.

import { Figures } from "./controls.js";
import { formatBytes, formatNumber, t } from "./i18n.js";
import { h, useEffect } from "./lib.js";
import { renderApiError, useResource } from "./requests.js";

/**
 * The operator writes the first five fields, so they are only ever rendered as text.
 * @typedef {object} About
 * @property {string | null} name
 * @property {string | null} description
 * @property {string | null} contact
 * @property {string | null} [terms]
 * @property {string | null} [notice]
 * @property {string} base_url
 * @property {string | null} [ca_certificate]
 * @property {boolean} [home]
 * @property {boolean} open_signup
 * @property {boolean} key_required
 * @property {boolean} [lockdown]
 * @property {boolean} [guests_serve] whether guests' machines serve visitors and guests by default
 * @property {number} [guest_idle_days] 0 if guests' accounts never expire
 * @property {number} [guest_machines] the machines that a guest may add
 */

const POLL_MILLIS = 60_000;

/** A web or e-mail address, without the punctuation of the sentence around it. */
const ADDRESS = /(https?:\/\/[^\s<>"]*[\w/]|[\w.+-]+@[\w-]+(?:\.[\w-]+)+)/;

/** @type {About} */
const UNKNOWN = {
  name: "",
  description: "",
  contact: "",
  base_url: new URL(".", location.href).href,
  open_signup: false,
  key_required: false,
};

/** Loads `/v1/about`, again every minute and after an edit. Null until the first response. */
export function useAbout() {
  const { value, failure, reload } = useResource("v1/about", POLL_MILLIS);
  useEffect(() => {
    addEventListener("sahkar-policy-changed", reload);
    return () => removeEventListener("sahkar-policy-changed", reload);
  }, []);
  return /** @type {About | null} */ (value ?? (failure ? UNKNOWN : null));
}

/** The base URL for OpenAI clients. @param {About} about */
export function apiBaseUrl(about) {
  // A home pool has several addresses, and this computer may be unable to reach the public one.
  const local =
    about.home || (location.protocol === "http:" && about.base_url.startsWith("https:"));
  return `${(local ? UNKNOWN : about).base_url.replace(/(\/v1)?\/?$/, "")}/v1`;
}

/** Renders an operator's text, with its web and e-mail addresses as links. @param {string} text */
function renderLinked(text) {
  const link = (/** @type {string} */ address) =>
    h(
      "a",
      {
        href: /^https?:/.test(address) ? address : `mailto:${address}`,
        rel: "noreferrer",
        target: "_blank",
      },
      address,
    );
  return h(
    "bdi",
    {},
    text.split(ADDRESS).map((part, index) => (index % 2 === 1 ? link(part) : part)),
  );
}

/** @param {{ about: About | null }} props */
export function Contact({ about }) {
  return about?.contact
    ? h("p", { class: "muted" }, t("contact"), " ", renderLinked(about.contact))
    : null;
}

/** @param {{ about: About | null }} props */
export function AboutPool({ about }) {
  if (!about?.description && !about?.contact) {
    return null;
  }
  return h(
    "div",
    { class: "about" },
    about.description && h("p", { dir: "auto" }, about.description),
    h(Contact, { about }),
  );
}

/** Tells a visitor how to get an account. @param {{ about: About | null }} props */
export function HowToJoin({ about }) {
  if (about?.open_signup) {
    return h("p", {}, t("signupOpen"), " ", h("a", { href: "invite" }, t("signupSubmit")));
  }
  return h(
    "p",
    {},
    about?.contact ? [t("askContactForLink"), " ", renderLinked(about.contact)] : t("askForLink"),
  );
}

/**
 * Shown instead of content that needs an account.
 * @param {{ about: About | null, reason: import("./i18n.js").TextKey }} props
 */
export function AccountRequired({ about, reason }) {
  return h(
    "div",
    { class: "card account-required" },
    h("p", {}, h("strong", {}, t(reason))),
    h(HowToJoin, { about }),
    h(
      "button",
      { type: "button", onClick: () => dispatchEvent(new Event("sahkar-key-required")) },
      t("keyEnter"),
    ),
  );
}

/**
 * Shown on every page: the operators' notice, a lockdown, and the user's own suspension.
 * @param {{ about: About | null, account: import("./governance.js").Account | null }} props
 */
export function Notices({ about, account }) {
  if (!about?.notice && !about?.lockdown && !account?.suspension) {
    return null;
  }
  return h(
    "aside",
    { class: "notices", "aria-label": t("notice") },
    about?.notice &&
      h(
        "p",
        { class: "notice" },
        h("strong", {}, t("noticeFrom")),
        " ",
        renderLinked(about.notice),
      ),
    about?.lockdown && h("p", { class: "notice" }, t("lockdownNotice")),
    account?.suspension &&
      h("div", { class: "suspension" }, renderApiError(account.suspension, "account_suspended")),
  );
}

/** For users whose requests may reach guests' machines. */
export function PublicWarning() {
  return h("p", { class: "caution public-warning" }, t("publicWarning"));
}

/** @param {{ about: About | null }} props */
export function Terms({ about }) {
  return about?.terms ? h("p", { class: "terms" }, renderLinked(about.terms)) : null;
}

/** @param {{ pool: import("./pool.js").Pool, brief?: boolean }} props `brief` leaves out the queue */
export function AtAGlance({ pool, brief = false }) {
  const ready = pool.models.filter((model) => model.ready || model.state === "on_demand").length;
  const tokens = pool.day.reduce((sum, bucket) => sum + bucket[1], 0);
  const queue = [
    [t("figureRunning"), formatNumber(pool.running)],
    [t("figureWaiting"), formatNumber(pool.waiting)],
  ];
  return h(Figures, {
    figures: [
      [t("figureMachines"), formatNumber(pool.machines.present)],
      [t("figureMemory"), formatBytes(pool.machines.lent_bytes)],
      [t("figureModels"), t("countOf", { count: ready, total: pool.models.length })],
      ...(brief ? [] : queue),
      [t("figureTokens"), formatNumber(tokens, { notation: "compact" })],
    ],
  });
}

/**
 * A model's explanation, without the sentences that tell the pool's members to run a command.
 * @param {string} explanation
 * @param {import("./governance.js").Account | null} account
 */
export function explanationFor(explanation, account) {
  return account?.account && account.role !== "guest"
    ? explanation
    : explanation
        .split(/(?<=\.) (?=[A-Z])/)
        .filter((sentence) => !sentence.includes('"sahkar '))
        .join(" ");
}
