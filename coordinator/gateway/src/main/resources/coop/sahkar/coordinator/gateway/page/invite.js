// The page that an invitation link opens: choose a name, and get an account.
//
// The link's secret is in the URL fragment, which browsers never send to a server. It moves to
// sessionStorage at once, so that it is not in the address bar or the tab's history but survives a
// reload. Only submitting the form uses up the invitation.

import { AboutPool, apiBaseUrl, HowToJoin, PublicWarning, Terms } from "./about.js";
import { ApiError, getApiKey, postAnonymously, setApiKey } from "./api.js";
import { Copyable, section } from "./controls.js";
import { bidiIsolate, formatTime, t, textForCode } from "./i18n.js";
import { LendMachine } from "./join.js";
import { focusOnMount, h, useEffect, useRef, useState } from "./lib.js";
import { GuestRecoveryCode, RecoveryCode, StorageWarning } from "./recovery.js";
import { createDeviceKey } from "./signing.js";

/** @typedef {import("./about.js").About} About */
/** @typedef {import("./membership.js").Membership} Membership */
/** @typedef {{ invited_by: string | null, role: string, expires_at: number | null }} Invitation */
/** @typedef {{ account: string, role: string, key: string, signs: boolean, recovery_code?: string }} NewAccount */

const SECRET_STORAGE_KEY = "sahkar.invitation";

/** The fallback when sessionStorage is unavailable. */
let inMemorySecret = "";

/** @param {string} secret empty to forget it */
function storeSecret(secret) {
  inMemorySecret = secret;
  try {
    sessionStorage.setItem(SECRET_STORAGE_KEY, secret);
  } catch {
    // After a reload, the user has to open the link again.
  }
}

/** Removes the secret from the URL, and returns it or the one stored earlier. */
function takeSecret() {
  if (location.hash.length > 1) {
    // A link copied from a sentence often ends in that sentence's punctuation.
    storeSecret(location.hash.slice(1).replace(/(%[0-9a-f]{2}|[^\w-])+$/i, "") || "-");
    history.replaceState(history.state, "", location.pathname);
  }
  try {
    return inMemorySecret || (sessionStorage.getItem(SECRET_STORAGE_KEY) ?? "");
  } catch {
    return "";
  }
}

/** Whether the link can never work, so that trying again is pointless. @param {unknown} error */
function isDeadLink(error) {
  return error instanceof ApiError && (error.code ?? "").startsWith("invitation_");
}

/** @param {unknown} error */
function renderSignupError(error) {
  const text =
    error instanceof ApiError
      ? textForCode("error", error.code) || error.message
      : t("connectionFailed");
  return h("p", { id: "signup-error", class: "error", role: "alert" }, text);
}

/** @param {{ secret: string, about: About, onCreated: (account: NewAccount) => void }} props */
function SignupForm({ secret, about, onCreated }) {
  const [invitation, setInvitation] = useState(/** @type {Invitation | null} */ (null));
  const [error, setError] = useState(/** @type {unknown} */ (null));
  const [busy, setBusy] = useState(false);
  const signingKey = useRef(/** @type {import("./signing.js").DeviceKey | null} */ (null));
  useEffect(() => {
    if (secret) {
      postAnonymously("v1/signup/check", { secret }).then(setInvitation, setError);
    }
  }, []);
  const guest = !secret || invitation?.role === "guest";
  const submit = async (/** @type {any} */ event) => {
    event.preventDefault();
    if (busy) {
      return;
    }
    setBusy(true);
    setError(null);
    const name = event.target.elements.account.value.trim();
    if (!guest) {
      // A browser that cannot sign still gets an account.
      signingKey.current ??= await createDeviceKey("").catch(() => null);
    }
    const request = secret ? { name, secret, signing_key: signingKey.current?.code } : { name };
    await postAnonymously("v1/signup", request).then(
      (created) => onCreated({ ...created, signs: signingKey.current !== null }),
      setError,
    );
    setBusy(false);
  };
  if (isDeadLink(error)) {
    storeSecret(""); // so that the link to open sign-up leads to the form
    return [renderSignupError(error), h(HowToJoin, { about })];
  }
  if (secret && !invitation && !error) {
    return h("p", { class: "progress-text", role: "status" }, t("inviteChecking"));
  }
  return h(
    "form",
    { class: "card signup", onSubmit: submit },
    guest && about.guests_serve
      ? h(PublicWarning, {})
      : h("p", { class: "muted" }, t("privacyNotice", { host: location.host })),
    h("p", {}, h("strong", {}, describeInvitation(invitation)), " ", t("signupIntro")),
    h(
      "div",
      { class: "fields" },
      h(
        "label",
        {},
        t("signupName"),
        h("input", {
          id: "signup-name",
          name: "account",
          ref: focusOnMount,
          required: true,
          maxLength: 64,
          autocomplete: "username",
          autocapitalize: "none",
          spellcheck: false,
          "aria-describedby": "signup-hint",
        }),
      ),
      h("button", { id: "signup-submit", class: "primary", "aria-busy": busy }, t("signupSubmit")),
    ),
    error !== null && renderSignupError(error),
    h(
      "p",
      { id: "signup-hint", class: "muted" },
      t("signupNameHint"),
      " ",
      t(guest ? "signupGuestRecord" : "signupMemberRecord"),
      guest && about.guest_idle_days
        ? ` ${t("guestExpiry", { days: about.guest_idle_days })}`
        : null,
      invitation?.expires_at
        ? ` ${t("inviteValidity", { when: formatTime(invitation.expires_at) })}`
        : null,
    ),
    about.terms && [h("p", {}, h("strong", {}, t("signupTerms"))), h(Terms, { about })],
  );
}

/** @param {Invitation | null} invitation */
function describeInvitation(invitation) {
  if (invitation?.role === "operator") {
    return t("invitedAsOperator");
  }
  return invitation?.invited_by ? t("invitedBy", { who: bidiIsolate(invitation.invited_by) }) : "";
}

/**
 * @param {{ about: About, created: NewAccount, account: import("./governance.js").Account | null,
 *     membership: Membership | null }} props
 */
function AccountCreated({ about, created, account, membership }) {
  return [
    h(
      "h1",
      { tabIndex: -1, ref: focusOnMount },
      t("signupDone", { name: bidiIsolate(created.account) }),
    ),
    h("p", { class: "lead" }, t("signupSignedIn")),

    section(
      "your-key",
      t("yourKey"),
      h(
        "p",
        {},
        t("yourKeyIntro"),
        !created.signs && !created.recovery_code && ` ${t("keyIsOnlyWayBack")}`,
      ),
      h(Copyable, { id: "api-key", label: t("keyLabel"), text: created.key }),
      h(Copyable, { id: "base-url", label: t("baseUrl"), text: apiBaseUrl(about) }),
    ),
    created.recovery_code &&
      h(GuestRecoveryCode, {
        name: created.account,
        baseUrl: about.base_url,
        exists: true,
        initial: created.recovery_code,
      }),
    account && membership?.signs && h(RecoveryCode, { membership }),
    h(StorageWarning, {}),
    // After what is shown only once, since a phone shows little else.
    h(
      "p",
      { class: "choices next" },
      h("a", { class: "button primary", href: "./" }, t("startChat")),
      created.role === "operator" &&
        h("a", { class: "button", href: "operate" }, t("operateTitle")),
    ),
    created.role !== "guest" &&
      section(
        "voting",
        t("voting"),
        h(
          "p",
          {},
          created.signs
            ? t("signingKeyCreated")
            : `${t("signingUnavailable")} ${t("noSigningKey")}`,
        ),
        account && !account.votes && h("p", {}, t("candidateNote")),
      ),
    section(
      "lend",
      t("lendOptional"),
      h("p", {}, t("joinIntro")),
      account &&
        h(LendMachine, {
          about,
          permitted: account.lends,
          guest: account.role === "guest",
          immediately: true,
        }),
    ),
  ];
}

/**
 * Keeps its state while other pages are shown, so that "back" returns to the new key.
 * @param {{ about: About | null, account: import("./governance.js").Account | null,
 *     membership: Membership | null, hidden: boolean }} props
 */
export function InvitePage({ about, account, membership, hidden }) {
  const [created, setCreated] = useState(/** @type {NewAccount | null} */ (null));
  const [link, setLink] = useState({ secret: "", read: 0 });
  useEffect(() => {
    if (hidden) {
      return undefined;
    }
    const readLink = () => {
      const secret = takeSecret();
      setLink((last) => ({ secret, read: last.read + 1 }));
      if (secret) {
        setCreated(null);
      }
    };
    readLink();
    addEventListener("hashchange", readLink);
    return () => removeEventListener("hashchange", readLink);
  }, [hidden]);
  useEffect(() => {
    // After signing out, the next user of this browser must not find the key here.
    const forgetKey = () => setCreated((last) => (last?.key === getApiKey() ? last : null));
    addEventListener("sahkar-key-set", forgetKey);
    return () => removeEventListener("sahkar-key-set", forgetKey);
  }, []);
  const onCreated = (/** @type {NewAccount} */ newAccount) => {
    storeSecret("");
    setApiKey(newAccount.key);
    setCreated(newAccount);
  };
  if (hidden || about === null || link.read === 0) {
    return null;
  }
  const props = { id: "content", class: "page narrow" };
  if (created) {
    const loaded = account?.account === created.account ? account : null;
    return h("main", props, h(AccountCreated, { about, created, account: loaded, membership }));
  }
  const { secret } = link;
  const name = account?.account && bidiIsolate(account.account);
  return h(
    "main",
    props,
    h("h1", {}, about.name ? t("inviteTitle", { pool: bidiIsolate(about.name) }) : t("inviteThis")),
    h(AboutPool, { about }),
    name &&
      h(
        "p",
        { class: "byline" },
        t("youAre", { name }),
        " ",
        (secret || about.open_signup) && `${t("signupReplacesKey")} `,
        h("a", { href: "account" }, t("accountTitle")),
      ),
    secret || about.open_signup
      ? h(SignupForm, { key: link.read, secret, about, onCreated })
      : !name && [
          h("p", { id: "signup-error", class: "error" }, t("inviteMissing")),
          h(HowToJoin, { about }),
        ],
  );
}
