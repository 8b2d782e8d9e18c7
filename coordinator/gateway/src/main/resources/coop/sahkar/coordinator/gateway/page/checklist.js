// What a new founder has still to do.

import { section } from "./controls.js";
import { t } from "./i18n.js";
import { h } from "./lib.js";
import { useFetch } from "./requests.js";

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
    h(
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
    ),
  );
}
