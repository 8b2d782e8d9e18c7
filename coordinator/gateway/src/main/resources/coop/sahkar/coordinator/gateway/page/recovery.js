// Creates recovery codes, and warns of what could cost a user their access.

import { getJson, isApiKeyStored, sendJson } from "./api.js";
import { Copyable, download, section } from "./controls.js";
import { t } from "./i18n.js";
import { h, useEffect, useState } from "./lib.js";
import { ConfirmButton, useAction } from "./requests.js";
import { deriveKey, formatRecoveryCode, GUEST_CODE_PREFIX, generateSeed, pinOf } from "./seed.js";
import { currentSigner, requestPersistence, submitAs } from "./signing.js";

/** @typedef {import("./membership.js").Membership} Membership */
/** @typedef {{ code: string, name: string, baseUrl: string, pin?: string }} NewCode */

/**
 * Registers the key of a new seed, in place of the member's earlier one of that kind.
 * @param {"recovery_code" | "link"} kind
 */
export async function registerSeed(kind) {
  const about = await getJson("v1/about");
  const pin = await pinOf(about.ca_certificate);
  const seed = generateSeed();
  const added = await deriveKey(seed);
  const { member, key } = await currentSigner();
  if (member.link && (kind === "link" || !member.link.valid)) {
    await submitAs(member, key, `remove-device ${member.link.device}`);
  }
  if (member.recovery_code && kind === "recovery_code") {
    await submitAs(member, key, `remove-device ${member.recovery_code}`);
  }
  await submitAs(member, key, `add-device ${added.code}`, kind);
  return { seed, id: added.id, name: member.name, baseUrl: about.base_url, pin };
}

/** Says when the browser cannot store this site's data, or may delete it. */
export function StorageWarning() {
  const [persistent, setPersistent] = useState(true);
  useEffect(() => {
    // The warning also shows while Firefox waits for its user's answer.
    Promise.resolve(navigator.storage?.persisted?.() ?? false)
      .catch(() => false)
      .then(setPersistent)
      .then(requestPersistence)
      .then(setPersistent);
  }, []);
  const stored = isApiKeyStored();
  return stored && persistent
    ? null
    : h("p", { class: "caution storage-warning" }, t(stored ? "storageNotKept" : "storageRefused"));
}

/** @param {{ created: NewCode, onSaved: () => void }} props */
export function NewRecoveryCode({ created, onSaved }) {
  const { code, name, baseUrl, pin = "" } = created;
  const guest = code.startsWith(GUEST_CODE_PREFIX);
  const saveFile = () => {
    const values = { name, page: `${baseUrl}/account` };
    const command = `sahkar join "${baseUrl}${pin && `/#${pin}`}" --recovery-code -`;
    const text = guest
      ? t("guestRecoveryFile", values)
      : `${t("recoveryFile", values)}\n${command}`;
    download(
      `sahkar-recovery-${name}.txt`,
      new Blob([`${code}\n\n${text}\n`], { type: "text/plain" }),
    );
  };
  // Password managers offer to save a form with these fields when it is submitted.
  const onSubmit = (/** @type {Event} */ event) => {
    event.preventDefault();
    onSaved();
  };
  return h(
    "div",
    { class: "card" },
    h("p", { role: "status" }, t(guest ? "guestRecoveryShownOnce" : "recoveryShownOnce")),
    h(Copyable, { id: "recovery-code", label: t("recoveryCode"), text: code }),
    h("button", { type: "button", onClick: saveFile }, t("recoveryDownload")),
    h(
      "form",
      { class: "fields", onSubmit },
      h("input", { name: "username", autocomplete: "username", hidden: true, defaultValue: name }),
      h(
        "label",
        {},
        t("recoveryForManager"),
        h("input", {
          name: "password",
          type: "password",
          autocomplete: "new-password",
          defaultValue: code,
        }),
      ),
      h("button", { class: "primary" }, t("recoverySaved")),
    ),
  );
}

/** @param {{ replaces: boolean, create: () => Promise<unknown> }} props */
function CreateButton({ replaces, create }) {
  const action = useAction();
  return replaces
    ? h(ConfirmButton, {
        label: t("recoveryReplace"),
        name: t("recoveryReplace"),
        warning: t("recoveryReplaceConfirm"),
        onConfirm: create,
      })
    : [
        h(
          "button",
          {
            type: "button",
            class: "primary",
            disabled: action.busy,
            onClick: () => action.run(create),
          },
          t("recoveryCreate"),
        ),
        action.error,
      ];
}

/**
 * A guest has no signing key, so the pool creates the code.
 * @param {{ name: string, baseUrl: string, exists: boolean, initial?: string,
 *     onCreated?: () => void }} props `initial` is the code from sign-up
 */
export function GuestRecoveryCode({ name, baseUrl, exists, initial = "", onCreated }) {
  const [code, setCode] = useState(initial);
  const create = async () => {
    setCode((await sendJson("POST", "v1/account/recovery-code", {})).recovery_code);
    onCreated?.();
  };
  return section(
    "recovery",
    t("recoveryCode"),
    h("p", {}, t("guestRecoveryIntro")),
    code
      ? h(NewRecoveryCode, { created: { code, name, baseUrl }, onSaved: () => setCode("") })
      : h(
          "p",
          {},
          exists && `${t("recoveryExists")} `,
          h(CreateButton, { replaces: exists, create }),
        ),
  );
}

/** @param {{ membership: Membership, hasSignUpCode?: boolean }} props */
export function RecoveryCode({ membership, hasSignUpCode = false }) {
  const { member, signs, reload } = membership;
  const [created, setCreated] = useState(/** @type {NewCode | null} */ (null));
  if (member.recovery_code === undefined) {
    return null;
  }
  const create = async () => {
    const registered = await registerSeed("recovery_code").finally(reload);
    setCreated({ ...registered, code: await formatRecoveryCode(registered.seed) });
  };
  const button = h(CreateButton, { replaces: Boolean(member.recovery_code), create });
  return section(
    "recovery",
    t("recoveryCode"),
    h("p", {}, t("recoveryIntro")),
    created
      ? h(NewRecoveryCode, { created, onSaved: () => setCreated(null) })
      : h(
          "p",
          {},
          member.recovery_code && `${t("recoveryExists")} `,
          hasSignUpCode && !member.recovery_code && `${t("recoveryFromSignUp")} `,
          signs ? button : t("recoveryNeedsDevice"),
        ),
  );
}

/** @param {{ membership: Membership | null, href: string }} props */
export function RecoveryReminder({ membership, href }) {
  return membership?.signs && membership.member.recovery_code === null
    ? h(
        "p",
        { class: "caution recovery-reminder" },
        t("recoveryMissing"),
        " ",
        h("a", { href }, t("recoverySetUp")),
      )
    : null;
}

/**
 * What it takes to sign in again.
 * @param {import("./governance.js").Account} account
 * @param {Membership | null} membership
 */
export function signOutWarning(account, membership) {
  const { member, key, signs } = membership ?? {};
  if (signs && key?.id !== member?.recovery_code) {
    return t("signOutKeepsKey");
  }
  return t(
    member?.recovery_code || account.has_recovery_code ? "signOutNeedsCode" : "signOutWarning",
  );
}
