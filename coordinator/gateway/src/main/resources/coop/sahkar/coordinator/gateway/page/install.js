// The one-line command that installs a worker and joins it to the user's account.

import { sendJson } from "./api.js";
import { Copyable, ToggleGroup } from "./controls.js";
import { formatBytes, formatTime, t } from "./i18n.js";
import { h, useEffect, useState } from "./lib.js";
import { useAction, useFetch } from "./requests.js";

/** @typedef {"linux" | "macos" | "windows"} System */
/** @typedef {{ sh: string, powershell: string }} Installer */
/** @typedef {{ kind: "memory" | "engine", gigabytes: number, address: string }} Offer */

const SYSTEMS = { linux: "Linux", macos: "macOS", windows: "Windows" };

/** The choices in GiB. With 0, the worker chooses. */
const MEMORY_CHOICES = [0, 1, 2, 4, 6, 8, 12, 16, 24, 32, 48, 64, 96, 128];

/** @returns {System} */
function detectSystem() {
  const agent = navigator.userAgent;
  if (/Windows/.test(agent)) {
    return "windows";
  }
  return /Macintosh|iPhone|iPad/.test(agent) ? "macos" : "linux";
}

/**
 * A home pool has TLS, although its own PC uses a port without.
 * @param {import("./about.js").About | null} about
 */
export function isEncrypted(about) {
  return location.protocol === "https:" || Boolean(about?.ca_certificate);
}

/** Tells phone users where to continue; renders nothing on a computer. */
export function PhoneNotice() {
  const page = new URL("join", location.href);
  return /Android|iPhone|iPad/.test(navigator.userAgent)
    ? h("p", { class: "byline" }, t("joinPhone", { address: page.host + page.pathname }))
    : null;
}

/** @type {Offer} */
export const DEFAULT_OFFER = { kind: "memory", gigabytes: 0, address: "http://localhost:11434" };

/** An address in these characters means the same to sh and PowerShell between single quotes. */
const ENGINE_ADDRESS = /^[A-Za-z0-9[][\w.:/~[\]-]*$/;

/**
 * Lets a donor choose between memory and an engine that they already run.
 * @param {{ offer: Offer, guest: boolean, onChange: (offer: Offer) => void }} props
 */
export function OfferChoice({ offer, guest, onChange }) {
  const memory = h(
    "select",
    {
      value: offer.gigabytes,
      onChange: (/** @type {any} */ event) =>
        onChange({ ...offer, gigabytes: Number(event.target.value) }),
    },
    MEMORY_CHOICES.map((value) =>
      h("option", { value, key: value }, value ? formatBytes(value * 2 ** 30) : t("automatic")),
    ),
  );
  const address = h("input", {
    value: offer.address,
    inputMode: "url",
    dir: "ltr",
    spellcheck: false,
    onInput: (/** @type {any} */ event) => onChange({ ...offer, address: event.target.value }),
  });
  const engine = offer.kind === "engine";
  return [
    h(
      "div",
      { class: "choices" },
      !guest &&
        h(ToggleGroup, {
          label: t("whatToLend"),
          options: { memory: t("lendMemory"), engine: t("lendEngine") },
          selected: offer.kind,
          onSelect: (/** @type {Offer["kind"]} */ kind) => onChange({ ...offer, kind }),
        }),
      h("label", {}, t(engine ? "engineAddress" : "memory"), " ", engine ? address : memory),
    ),
    guest && h("p", { class: "muted" }, t("engineForMembers")),
    engine &&
      (offerOptions(offer, "linux") === null
        ? h("p", { class: "error", role: "alert" }, t("engineAddressInvalid"))
        : h("p", { class: "muted" }, t("engineKeyHint"))),
  ];
}

/**
 * The end of a command line, with its leading space; null if the engine's address is invalid.
 * @param {Offer} offer
 * @param {System} system
 */
export function offerOptions({ kind, gigabytes, address }, system) {
  const [memory, engine] = system === "windows" ? ["-Memory", "-Engine"] : ["--memory", "--engine"];
  if (kind === "engine") {
    return ENGINE_ADDRESS.test(address.trim()) ? ` ${engine} '${address.trim()}'` : null;
  }
  return gigabytes ? ` ${memory} ${gigabytes}G` : "";
}

/**
 * @param {Installer} installer
 * @param {{ system: System, token: string }} choices
 */
function installCommand(installer, { system, token }) {
  const template = system === "windows" ? installer.powershell : installer.sh;
  return template.replaceAll("{token}", () => token);
}

/**
 * Each command contains a new join token, which admits one machine. A pool without TLS has no tokens.
 * @param {{ immediately: boolean, encrypted: boolean, guest: boolean }} props whether to create the first token
 *     without a click
 */
export function InstallCommand({ immediately, encrypted, guest }) {
  const installer = useFetch("v1/installer");
  const action = useAction();
  const [system, setSystem] = useState(detectSystem);
  const [offer, setOffer] = useState(DEFAULT_OFFER);
  const options = offerOptions(offer, system);
  const [grant, setGrant] = useState(
    /** @type {{ token: string, expires_at: number } | null} */ (null),
  );
  const [chosenPlace, setPlace] = useState("");
  const lan = installer.value?.lan;
  const place =
    chosenPlace || (installer.value?.sh.includes(`${location.origin}/`) ? "elsewhere" : "lan");
  const createToken = () =>
    action.run(async () => setGrant(await sendJson("POST", "v1/account/machines", {})));
  useEffect(() => {
    if (immediately && encrypted) {
      createToken();
    }
  }, []);
  /** @type {string[] | undefined} */
  const platforms = installer.value?.platforms;
  return h(
    "div",
    { class: "install" },
    h(
      "div",
      { class: "choices" },
      h(ToggleGroup, {
        label: t("yourSystem"),
        options: SYSTEMS,
        selected: system,
        onSelect: setSystem,
      }),
      lan &&
        h(ToggleGroup, {
          label: t("installPlace"),
          options: { lan: t("installLan"), elsewhere: t("installElsewhere") },
          selected: place,
          onSelect: setPlace,
        }),
    ),
    h(OfferChoice, { offer, guest, onChange: setOffer }),
    // The other systems can fall back to the llama.cpp in the jars.
    system === "windows" &&
      platforms?.every((platform) => !platform.startsWith("windows")) &&
      h("p", { class: "error" }, t("noWindowsBuild")),
    system !== "linux" &&
      h("p", { class: "muted" }, t("installerUntested", { system: SYSTEMS[system] })),
    (grant || !encrypted) &&
      installer.value &&
      options !== null &&
      h(Copyable, {
        id: "install-command",
        label: t(system === "windows" ? "pasteInPowerShell" : "pasteInTerminal"),
        text:
          installCommand((place === "lan" && lan) || installer.value, {
            system,
            token: grant?.token ?? "",
          }) + options,
      }),
    grant &&
      h("p", { class: "muted" }, t("installValidity", { when: formatTime(grant.expires_at) })),
    encrypted
      ? h(
          "button",
          { type: "button", class: grant ? undefined : "primary", onClick: createToken },
          t(grant ? "installAnother" : "installCreate"),
        )
      : h("p", { class: "error" }, t("unencryptedPool")),
    installer.error,
    action.error,
  );
}
