// Signs in with an API key, this browser's signing key, a recovery code or a device link.

import { HowToJoin } from "./about.js";
import { isValidKey, postAnonymously, setApiKey } from "./api.js";
import { Copyable } from "./controls.js";
import { bidiIsolate, t } from "./i18n.js";
import { focusOnMount, h, useEffect, useState } from "./lib.js";
import { LocalError, useAction } from "./requests.js";
import { deriveKey, findRecoveryCode, GUEST_CODE_PREFIX } from "./seed.js";
import {
  CAN_SIGN,
  createDeviceKey,
  findDeviceKey,
  findSigners,
  fromBase64,
  holdTemporarily,
  lookUpKey,
  recoverApiKey,
  submitAs,
} from "./signing.js";

/** @typedef {import("./signing.js").Member} Member */

const LINK_SECRET = /^#([\w-]{22})(?![\w-])/;

/** @param {Member} member */
async function ownKey(member) {
  return (await findDeviceKey(member)) ?? createDeviceKey(member.name);
}

/** Registers this browser, and returns a new API key. @param {import("./seed.js").Seed} seed */
async function redeemRecoveryCode(seed) {
  const code = await deriveKey(seed);
  const member = (await lookUpKey(code)).find((found) => found.recovery_code === code.id);
  if (!member) {
    throw new LocalError("recoveryUnknown");
  }
  const device = await ownKey(member).catch(() => null);
  if (!device) {
    holdTemporarily(code); // so that a browser without storage can vote
  } else if (!member.devices.includes(device.id)) {
    if (member.devices.length >= member.max_devices) {
      // The pool lists the least recently used key first.
      const spare = member.link?.device ?? member.devices.find((id) => id !== code.id);
      await submitAs(member, code, `remove-device ${spare}`);
    }
    await submitAs(member, code, `add-device ${device.code}`);
  }
  return recoverApiKey(member, device ?? code);
}

/** Returns the API key for what the user entered. @param {string} entered */
async function resolveCredential(entered) {
  const text = /sk-sahkar-[\w-]*/.exec(entered)?.[0] ?? entered; // without quotes or "Bearer"
  // Only API keys are sent: anything else may be a mistyped recovery code.
  if (text.startsWith("sk-") && (await isValidKey(text))) {
    return text;
  }
  if (text.startsWith("sk-") || !/(\w{4}\W*){6}/.test(text)) {
    throw new LocalError("keyInvalid");
  }
  if (!CAN_SIGN) {
    throw new LocalError("recoveryNeedsHttps");
  }
  const seed = await findRecoveryCode(text);
  if (!seed) {
    throw new LocalError("recoveryMistyped");
  }
  return redeemRecoveryCode(seed);
}

/** @param {{ about: import("./about.js").About | null, onClose: () => void }} props */
export function SignInForm({ about, onClose }) {
  const action = useAction();
  const [renewed, setRenewed] = useState(/** @type {import("./lib.js").Children} */ (null));
  const [names, setNames] = useState(/** @type {string[]} */ ([]));
  useEffect(() => {
    findSigners().then(
      (signers) => setNames([...signers.keys()].sort()),
      () => {}, // A pool without a record has no signing keys.
    );
  }, []);
  const complete = (/** @type {() => Promise<string>} */ obtainKey) =>
    action.run(async () => {
      setApiKey(await obtainKey());
      onClose();
    });
  const recover = (/** @type {string} */ name) =>
    complete(async () => {
      const signer = (await findSigners()).get(name);
      if (!signer) {
        throw new LocalError("deviceNotRegistered");
      }
      return recoverApiKey(signer.member, signer.key);
    });
  // Using a guest's code replaces it, so the prompt stays open to show the new one.
  const recoverGuest = (/** @type {string} */ code) =>
    action.run(async () => {
      // The module loads first, so that a failed download cannot lose the new code.
      const { NewRecoveryCode } = await import("./recovery.js");
      const recovered = await postAnonymously("v1/signup/recover", { code });
      const created = {
        code: recovered.recovery_code,
        name: recovered.account,
        baseUrl: about?.base_url ?? location.origin,
      };
      setRenewed([
        h(
          "p",
          { tabIndex: -1, ref: focusOnMount },
          h("strong", {}, t("guestRecovered", { name: bidiIsolate(created.name) })),
        ),
        h(Copyable, { id: "new-key", label: t("keyShownOnce"), text: recovered.key }),
        h(NewRecoveryCode, { created, onSaved: onClose }),
      ]);
      setApiKey(recovered.key);
    });
  const onSubmit = (/** @type {any} */ event) => {
    event.preventDefault();
    const text = event.target.elements.key.value.trim();
    if (action.busy) {
      return;
    }
    if (text.toLowerCase().startsWith(GUEST_CODE_PREFIX)) {
      recoverGuest(text);
    } else {
      complete(() => resolveCredential(text));
    }
  };
  if (renewed) {
    return h("section", { class: "key-prompt", "aria-label": t("keyEnter") }, renewed);
  }
  return h(
    "form",
    { class: "key-prompt", onSubmit },
    h("p", {}, t("keyRequired"), " ", t("keyStored")),
    h("input", {
      ref: focusOnMount,
      name: "key",
      type: "password",
      autocomplete: "current-password",
      "aria-label": t("keyOrCode"),
      placeholder: t("keyOrCode"),
      required: true,
    }),
    h("button", { class: "primary", "aria-busy": action.busy }, t("keyUse")),
    h("button", { type: "button", onClick: onClose }, t("cancel")),
    action.error,
    names.map((name) =>
      h(
        "p",
        { key: name },
        t("recoverIntro", { name: bidiIsolate(name) }),
        " ",
        h(
          "button",
          { type: "button", disabled: action.busy, onClick: () => recover(name) },
          t("recover"),
        ),
      ),
    ),
    h(HowToJoin, { about }),
  );
}

/** @param {string} fragment */
async function openLink(fragment) {
  if (!CAN_SIGN) {
    throw new LocalError("signingUnavailable");
  }
  const secret = LINK_SECRET.exec(fragment)?.[1];
  const link = secret && (await deriveKey(fromBase64(secret)));
  const member =
    link &&
    (await lookUpKey(link)).find((found) => found.link?.device === link.id && found.link.valid);
  if (!link || !member) {
    throw new LocalError("linkInvalid");
  }
  return { link, member };
}

/**
 * Opening a link does not use it up, since link previews open it too; the button does.
 * @param {{ fragment: string, account: import("./governance.js").Account | null, onClose: () => void }} props
 */
export function DeviceLinkPage({ fragment, account, onClose }) {
  const action = useAction();
  const [name, setName] = useState("");
  useEffect(() => {
    action.run(async () => setName((await openLink(fragment)).member.name));
  }, []);
  const add = () =>
    action.run(async () => {
      const { link, member } = await openLink(fragment);
      const device = await ownKey(member);
      if (!member.devices.includes(device.id)) {
        await submitAs(member, link, `add-device ${device.code}`);
      }
      await submitAs(member, device, `remove-device ${link.id}`);
      setApiKey(await recoverApiKey(member, device));
      onClose();
      history.replaceState(history.state, "", "./");
      dispatchEvent(new PopStateEvent("popstate"));
    });
  return h(
    "main",
    { id: "content", class: "page narrow" },
    h("h1", {}, t("linkTitle")),
    name && h("p", { class: "lead" }, t("linkQuestion", { name: bidiIsolate(name) })),
    name &&
      account?.account &&
      account.account !== name &&
      h("p", { class: "caution" }, t("linkSignsOut", { name: bidiIsolate(account.account) })),
    action.error,
    h(
      "p",
      { class: "choices" },
      name &&
        h(
          "button",
          { type: "button", class: "primary", disabled: action.busy, onClick: add },
          t("deviceShowCode"),
        ),
      h("button", { type: "button", onClick: onClose }, t("cancel")),
    ),
  );
}
