// The pool's name, description and contact, and how a visitor gets an account.

import { getJson } from "./api.js";
import { bidiIsolate, t } from "./i18n.js";
import { h, useEffect, useState } from "./lib.js";

/**
 * The operator writes the first three fields, so they are only ever rendered as text.
 * @typedef {object} About
 * @property {string | null} name
 * @property {string | null} description
 * @property {string | null} contact
 * @property {string} base_url
 * @property {string | null} [ca_certificate]
 * @property {boolean} [home]
 * @property {boolean} open_signup
 * @property {boolean} key_required
 */

/** @type {About} */
const UNKNOWN = {
  name: "",
  description: "",
  contact: "",
  base_url: new URL(".", location.href).href,
  open_signup: false,
  key_required: false,
};

/** Loads `/v1/about`, again whenever the policy was edited. Null until the first response. */
export function useAbout() {
  const [about, setAbout] = useState(/** @type {About | null} */ (null));
  useEffect(() => {
    const refresh = () =>
      getJson("v1/about").then(setAbout, () => setAbout((known) => known ?? UNKNOWN));
    refresh();
    addEventListener("sahkar-policy-changed", refresh);
    return () => removeEventListener("sahkar-policy-changed", refresh);
  }, []);
  return about;
}

/** The base URL for OpenAI clients. @param {About} about */
export function apiBaseUrl(about) {
  // A home pool has several addresses, and this computer may be unable to reach the public one.
  const local =
    about.home || (location.protocol === "http:" && about.base_url.startsWith("https:"));
  return `${(local ? UNKNOWN : about).base_url.replace(/(\/v1)?\/?$/, "")}/v1`;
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
    about.contact &&
      h("p", { class: "muted" }, t("contact", { contact: bidiIsolate(about.contact) })),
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
    about?.contact
      ? t("askContactForLink", { contact: bidiIsolate(about.contact) })
      : t("askForLink"),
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
