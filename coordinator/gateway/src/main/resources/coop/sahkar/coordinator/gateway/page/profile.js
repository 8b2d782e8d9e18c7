// A donor's optional public name, and a guest's application for membership.

import { sendJson } from "./api.js";
import { section } from "./controls.js";
import { formatDate, t } from "./i18n.js";
import { h } from "./lib.js";
import { MAX_REASON_CHARS, useAction } from "./requests.js";

/** @typedef {{ text: string, created_at: number, expires_at: number }} Application */
/** @typedef {{ account: import("./governance.js").Account, onChanged: () => void }} Props */

const MAX_PUBLIC_NAME_CHARS = 40;

/**
 * @param {{ label: string, button: string, maxLength: number, value?: string, busy: boolean,
 *     onSubmit: (text: string) => void }} props
 */
function LineForm({ label, button, maxLength, value = "", busy, onSubmit }) {
  return h(
    "form",
    {
      class: "fields",
      onSubmit: (/** @type {any} */ event) => {
        event.preventDefault();
        onSubmit(event.target.elements.line.value);
      },
    },
    h("label", {}, label, h("input", { name: "line", maxLength, defaultValue: value, key: value })),
    h("button", { disabled: busy }, button),
  );
}

/** @param {Props} props */
export function PublicName({ account, onChanged }) {
  const action = useAction();
  return [
    h(LineForm, {
      label: t("publicName"),
      button: t("publicNameSave"),
      maxLength: MAX_PUBLIC_NAME_CHARS,
      value: account.public_name ?? "",
      busy: action.busy,
      onSubmit: (name) =>
        action.run(() => sendJson("POST", "v1/account/public-name", { name }).then(onChanged)),
    }),
    h("p", { class: "muted" }, t(account.public_name ? "publicNameSet" : "publicNameNote")),
    action.error,
  ];
}

/** @param {Props} props */
export function ApplyForMembership({ account, onChanged }) {
  const action = useAction();
  const { application } = account;
  /** @type {(method: "POST" | "DELETE", body?: object) => Promise<boolean>} */
  const send = (method, body) =>
    action.run(() => sendJson(method, "v1/account/application", body).then(onChanged));
  return section(
    "application",
    t("applyTitle"),
    application
      ? [
          h(
            "p",
            { role: "status" },
            t("applicationOpen", {
              when: formatDate(new Date(application.expires_at * 1000).toISOString()),
            }),
          ),
          h(
            "button",
            { type: "button", disabled: action.busy, onClick: () => send("DELETE") },
            t("applicationWithdraw"),
          ),
        ]
      : [
          h("p", {}, t("applyIntro")),
          h(LineForm, {
            label: t("applicationText"),
            button: t("apply_membership"),
            maxLength: MAX_REASON_CHARS,
            busy: action.busy,
            onSubmit: (text) => send("POST", { text }),
          }),
        ],
    action.error,
  );
}
