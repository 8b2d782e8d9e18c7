// The one-line command that installs a worker and joins it to the user's account.

import { sendJson } from "./api.js";
import { Copyable, ToggleGroup } from "./controls.js";
import { formatBytes, formatTime, t } from "./i18n.js";
import { h, useEffect, useState } from "./lib.js";
import { useAction, useFetch } from "./requests.js";

/** @typedef {"linux" | "macos" | "windows"} System */
/** @typedef {{ sh: string, powershell: string }} Installer */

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

/** @param {{ gigabytes: number, onChange: (gigabytes: number) => void }} props */
export function MemoryChoice({ gigabytes, onChange }) {
  return h(
    "label",
    {},
    t("memory"),
    " ",
    h(
      "select",
      {
        value: gigabytes,
        onChange: (/** @type {any} */ event) => onChange(Number(event.target.value)),
      },
      MEMORY_CHOICES.map((value) =>
        h("option", { value, key: value }, value ? formatBytes(value * 2 ** 30) : t("automatic")),
      ),
    ),
  );
}

/**
 * @param {Installer} installer
 * @param {{ system: System, gigabytes: number, token: string }} choices
 */
function installCommand(installer, { system, gigabytes, token }) {
  const [template, option] =
    system === "windows" ? [installer.powershell, "-Memory"] : [installer.sh, "--memory"];
  const command = template.replaceAll("{token}", () => token);
  return gigabytes ? `${command} ${option} ${gigabytes}G` : command;
}

/**
 * Each command contains a new join token, which admits one machine. A pool without TLS has no tokens.
 * @param {{ immediately: boolean, encrypted: boolean }} props whether to create the first token without a click
 */
export function InstallCommand({ immediately, encrypted }) {
  const installer = useFetch("v1/installer");
  const action = useAction();
  const [system, setSystem] = useState(detectSystem);
  const [gigabytes, setGigabytes] = useState(0);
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
      h(MemoryChoice, { gigabytes, onChange: setGigabytes }),
    ),
    // The other systems can fall back to the llama.cpp in the jars.
    system === "windows" &&
      platforms?.every((platform) => !platform.startsWith("windows")) &&
      h("p", { class: "error" }, t("noWindowsBuild")),
    system !== "linux" &&
      h("p", { class: "muted" }, t("installerUntested", { system: SYSTEMS[system] })),
    (grant || !encrypted) &&
      installer.value &&
      h(Copyable, {
        id: "install-command",
        label: t(system === "windows" ? "pasteInPowerShell" : "pasteInTerminal"),
        text: installCommand((place === "lan" && lan) || installer.value, {
          system,
          gigabytes,
          token: grant?.token ?? "",
        }),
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
