// The page that shows the command for lending a computer to the pool.

import { AccountRequired } from "./about.js";
import { Copyable } from "./controls.js";
import { t } from "./i18n.js";
import { InstallCommand, MemoryChoice, PhoneNotice } from "./install.js";
import { h, useState } from "./lib.js";

/** A pool without TLS has no join tokens: a worker only needs the coordinator's address. */
function UnencryptedJoin() {
  const [gigabytes, setGigabytes] = useState(0);
  const local = ["localhost", "127.0.0.1", "[::1]"].includes(location.hostname);
  const command = [
    "sahkar worker",
    gigabytes > 0 && `--memory ${gigabytes}G`,
    (!local || location.port !== "7311") && `--coordinator ${location.host}`,
    !local && "--listen 0.0.0.0:7400 --expose-without-encryption",
  ];
  return [
    h("p", {}, t(local ? "stepRunHere" : "stepRun")),
    h(MemoryChoice, { gigabytes, onChange: setGigabytes }),
    h(Copyable, { label: t("pasteInTerminal"), text: command.filter(Boolean).join(" ") }),
    !local && h("p", { class: "error" }, t("unencryptedPool")),
    h("p", { class: "muted" }, t("installerNeedsTls")),
  ];
}

/**
 * How to lend a machine to this pool.
 * @param {{ immediately: boolean }} props whether to show a command without a click
 */
export function LendMachine({ immediately }) {
  return [
    h(PhoneNotice, {}),
    location.protocol === "https:" ? h(InstallCommand, { immediately }) : h(UnencryptedJoin, {}),
  ];
}

/**
 * @param {{ about: import("./about.js").About | null,
 *     account: import("./governance.js").Account | null }} props
 */
export function JoinPage({ about, account }) {
  return h(
    "main",
    { id: "content", class: "page" },
    h("h1", {}, t("joinTitle")),
    h("p", { class: "lead" }, t("joinIntro")),
    account?.lends || location.protocol !== "https:"
      ? h(LendMachine, { immediately: false })
      : [
          h(PhoneNotice, {}),
          account?.account
            ? h("p", { class: "byline" }, t("mayNotLend"))
            : h(AccountRequired, { about, reason: "joinNeedsAccount" }),
        ],
    h("h2", {}, t("joinNext")),
    h(
      "ol",
      { class: "steps" },
      location.protocol === "https:" && h("li", {}, t("stepInstall")),
      h("li", {}, t("stepVerify")),
      h("li", {}, t("stepLeave")),
    ),
  );
}
