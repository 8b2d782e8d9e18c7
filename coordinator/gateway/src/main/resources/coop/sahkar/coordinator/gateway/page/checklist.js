// What a new founder has still to do.

import { sendJson, withReason } from "./api.js";
import { section } from "./controls.js";
import { t } from "./i18n.js";
import { h } from "./lib.js";
import { ConfirmButton, useFetch } from "./requests.js";

/** @param {readonly (readonly [import("./i18n.js").TextKey, string, boolean])[]} steps texts, links, and whether each is done */
function renderSteps(steps) {
  return h(
    "ol",
    { class: "steps checklist" },
    steps.map(([textKey, href, done]) =>
      h(
        "li",
        { key: textKey },
        done
          ? [t(textKey), " ", h("span", { class: "good" }, t("checkDone"))]
          : h("a", { href }, t(textKey)),
      ),
    ),
  );
}

/**
 * Disappears once every step is done.
 * @param {{ pool: import("./pool.js").Pool, revision: string }} props a change of `revision` checks the steps again
 */
export function Checklist({ pool, revision }) {
  const about = useFetch("v1/about", 0, revision).value;
  const members = useFetch("v1/members", 0, revision).value;
  if (!about || !members) {
    return null;
  }
  const steps = /** @type {const} */ ([
    ["checkName", "operate?settings", about.named],
    ["checkMachine", "join", pool.machines.known > 0],
    ["checkModel", "operate?models", pool.models.some((model) => !model.first_load)],
    ["checkInvite", "operate?people", members.data.length > 1],
    [pool.home ? "checkSecondPc" : "checkSpare", "join", pool.machines.known > 1],
  ]);
  if (steps.every(([, , done]) => done)) {
    return null;
  }
  return section(
    "checklist",
    t("checklist"),
    renderSteps(steps),
    !pool.home &&
      !about.open_signup &&
      h("p", {}, h("a", { href: "operate?settings" }, t("checkOpen"))),
  );
}

/**
 * What to prepare before strangers come, and the switch that lets them in.
 * @param {{ about: import("./about.js").About, pool: import("./pool.js").Pool, membersDecide: boolean }} props
 */
export function OpenPool({ about, pool, membersDecide }) {
  const open = async (/** @type {string} */ reason) => {
    const settings = { "signup.open": "on", anonymous: "on" };
    await sendJson("POST", withReason("v1/policy/settings", reason), { settings });
    dispatchEvent(new Event("sahkar-policy-changed"));
  };
  const button = membersDecide
    ? h("p", {}, t("membersDecide"))
    : h(ConfirmButton, {
        label: t("openPool"),
        name: t("openPool"),

        reason: "optional",
        onConfirm: open,
      });
  return section(
    "open-pool",
    t("openPoolTitle"),
    h("p", {}, t(about.open_signup ? "poolIsOpen" : "openPoolExplanation")),
    renderSteps([
      ["checkDescribe", "#about", Boolean(about.description && about.contact)],
      ["checkTerms", "#about", Boolean(about.terms)],
      [
        "checkServed",
        "operate?models",
        pool.models.some((model) => !model.first_load && !model.needs_anyone),
      ],
    ]),
    !about.open_signup && button,
  );
}
