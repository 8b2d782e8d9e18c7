// The page that shows the command for lending a computer to the pool.

import { AccountRequired } from "./about.js";
import { ModelsInNeed, OneMoreMachine } from "./capacity.js";
import { Copyable } from "./controls.js";
import { t } from "./i18n.js";
import {
  DEFAULT_OFFER,
  InstallCommand,
  isEncrypted,
  OfferChoice,
  offerOptions,
  PhoneNotice,
} from "./install.js";
import { h, useState } from "./lib.js";

/** @typedef {import("./about.js").About | null} About */

/**
 * Whether the pool serves only this computer, which therefore has Sahkar already.
 * @param {About} about
 */
function isLocalPool(about) {
  return !isEncrypted(about) && ["localhost", "127.0.0.1", "[::1]"].includes(location.hostname);
}

/** @param {{ guest: boolean }} props */
function LocalWorkerCommand({ guest }) {
  const [offer, setOffer] = useState(DEFAULT_OFFER);
  const options = offerOptions(offer, "linux");
  const coordinator = location.port === "7311" ? "" : ` --coordinator ${location.host}`;
  return [
    h("p", {}, t("stepRunHere")),
    h(OfferChoice, { offer, guest, onChange: setOffer }),
    options !== null &&
      h(Copyable, { label: t("pasteInTerminal"), text: `sahkar worker${options}${coordinator}` }),
  ];
}

/**
 * How to lend a machine to this pool.
 * @param {{ about: About, permitted: boolean, guest: boolean, immediately?: boolean }} props whether the account may
 *     create join tokens, and whether to create one without a click
 */
export function LendMachine({ about, permitted, guest, immediately = false }) {
  if (!about) {
    return null;
  }
  if (isEncrypted(about) && !permitted) {
    return h("p", { class: "byline" }, t("mayNotLend"));
  }
  return [
    h(PhoneNotice, {}),
    about.home && location.protocol === "http:" && h("p", { class: "byline" }, t("joinFromHost")),
    isLocalPool(about)
      ? h(LocalWorkerCommand, { guest })
      : h(InstallCommand, { immediately, encrypted: isEncrypted(about), guest }),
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
    account?.account || !isEncrypted(about)
      ? h(LendMachine, {
          about,
          permitted: account?.lends === true,
          guest: account?.role === "guest",
        })
      : [h(PhoneNotice, {}), h(AccountRequired, { about, reason: "joinNeedsAccount" })],
    h(ModelsInNeed, {}),
    h(OneMoreMachine, {}),
    h("h2", {}, t("joinNext")),
    h(
      "ol",
      { class: "steps" },
      !isLocalPool(about) && h("li", {}, t("stepInstall")),
      h("li", {}, t("stepVerify")),
      account?.role === "guest" && h("li", {}, t("guestIsChecked")),
      h("li", {}, t("stepLeave")),
    ),
    h("p", {}, h("a", { href: "help?page=guides/lend" }, t("readLendGuide"))),
  );
}
