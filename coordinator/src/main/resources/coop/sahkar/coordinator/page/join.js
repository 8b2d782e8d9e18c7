// The page that shows the commands for contributing a computer to the pool.

import { sendJson } from "./api.js";
import { copyToClipboard, formatBytes, formatDuration, t } from "./i18n.js";
import { h, useState } from "./lib.js";
import { useAction } from "./requests.js";

/** @typedef {"linux" | "macos" | "windows"} System */

const SYSTEMS = { linux: "Linux", macos: "macOS", windows: "Windows" };

/** @returns {System} */
function detectSystem() {
  const agent = navigator.userAgent;
  if (/Windows/.test(agent)) {
    return "windows";
  }
  return /Macintosh|iPhone|iPad/.test(agent) ? "macos" : "linux";
}

/** A shell command with a copy button. @param {{ command: string }} props */
export function Command({ command }) {
  return h(
    "div",
    { class: "code command" },
    h(
      "div",
      { class: "codebar" },
      h("span", {}),
      h(
        "button",
        {
          type: "button",
          onClick: (/** @type {any} */ event) => copyToClipboard(command, event.currentTarget),
        },
        t("copy"),
      ),
    ),
    h("pre", { tabIndex: 0 }, h("code", {}, command)),
  );
}

/**
 * The command that starts a worker for the coordinator that served this page.
 * @param {{ certificates: boolean, gigabytes: number, local: boolean }} options
 */
export function workerCommand({ certificates, gigabytes, local }) {
  const parts = ["./sahkar worker", `--memory ${gigabytes}G`];
  if (certificates) {
    parts.push("--listen 0.0.0.0:7400", "--join token");
  } else if (!local) {
    parts.push(
      `--coordinator ${location.host}`,
      "--listen 0.0.0.0:7400",
      "--expose-without-encryption",
    );
  } else if (location.port !== "7311") {
    parts.push(`--coordinator ${location.host}`);
  }
  return parts.join(" ");
}

/** Creates a join token for this machine. Shown to users who are allowed to create one. */
function JoinTokenStep() {
  const action = useAction();
  const [token, setToken] = useState("");
  const createToken = () =>
    action.run(async () => setToken((await sendJson("POST", "v1/join-tokens", {})).token));
  return h(
    "li",
    {},
    h("p", {}, t("stepTokenOwn", { time: formatDuration(3_600_000) })),
    token
      ? h(Command, { command: `echo '${token}' > token` })
      : h(
          "button",
          { type: "button", disabled: action.busy, onClick: createToken },
          t("createToken"),
        ),
    action.error,
  );
}

/**
 * @param {{ account: import("./governance.js").Account | null,
 *     pool: import("./pool.js").Pool | null }} props
 */
export function JoinPage({ account, pool }) {
  const [system, setSystem] = useState(detectSystem);
  const [gigabytes, setGigabytes] = useState(4);
  const local = ["localhost", "127.0.0.1", "[::1]"].includes(location.hostname);
  const certificates = pool?.certificates ?? location.protocol === "https:";
  return h(
    "main",
    { id: "content", class: "page" },
    h("h1", {}, t("joinTitle")),
    h("p", { class: "lead" }, t("joinIntro")),
    /Android|iPhone|iPad/.test(navigator.userAgent) &&
      h("p", { class: "byline" }, t("joinPhone", { address: location.host + location.pathname })),
    h(
      "div",
      { class: "toggle-group", role: "group", "aria-label": t("yourSystem") },
      Object.entries(SYSTEMS).map(([key, name]) =>
        h(
          "button",
          {
            type: "button",
            key,
            "aria-pressed": system === key,
            onClick: () => setSystem(/** @type {System} */ (key)),
          },
          name,
        ),
      ),
    ),
    h(
      "label",
      { class: "slider" },
      t("memory", { size: formatBytes(gigabytes * 2 ** 30) }),
      h("input", {
        type: "range",
        min: 1,
        max: 64,
        value: gigabytes,
        onInput: (/** @type {any} */ event) => setGigabytes(Number(event.target.value)),
      }),
    ),
    h(
      "ol",
      { class: "steps" },
      system === "windows" &&
        h("li", {}, h("p", {}, t("stepWindows")), h(Command, { command: "wsl --install" })),
      h("li", {}, h("p", {}, t("stepDownload"))),
      certificates &&
        (account?.invites ? h(JoinTokenStep, {}) : h("li", {}, h("p", {}, t("stepToken")))),
      h(
        "li",
        {},
        h("p", {}, t(local && !certificates ? "stepRunHere" : "stepRun")),
        h(Command, { command: workerCommand({ certificates, gigabytes, local }) }),
        !certificates && !local && h("p", { class: "error" }, t("unencryptedPool")),
      ),
      h("li", {}, h("p", {}, t("stepVerify"))),
    ),
  );
}
