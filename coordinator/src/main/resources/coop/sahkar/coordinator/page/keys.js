// Creates, lists and revokes API keys.

import { sendJson } from "./api.js";
import { bidiIsolate, formatTime, t } from "./i18n.js";
import { Command } from "./join.js";
import { h, useState } from "./lib.js";
import { ConfirmButton, useAction, useFetch } from "./requests.js";

/**
 * @typedef {object} Key
 * @property {string} id
 * @property {string} account
 * @property {"member" | "service" | "operator"} role
 * @property {string} tier
 * @property {string} label
 * @property {number} created_at
 * @property {number | null} revoked_at
 */

const ROLES = /** @type {const} */ (["member", "service", "operator"]);

/** @param {{ onCreated: () => void }} props */
function NewKeyForm({ onCreated }) {
  const action = useAction();
  const [latest, setLatest] = useState(
    /** @type {{ account: string, secret: string } | null} */ (null),
  );
  const create = async (/** @type {any} */ event) => {
    event.preventDefault();
    const form = event.target;
    const request = Object.fromEntries(new FormData(form));
    const succeeded = await action.run(async () =>
      setLatest(await sendJson("POST", "v1/keys", request)),
    );
    if (succeeded) {
      form.reset();
      onCreated();
    }
  };
  return [
    h(
      "form",
      { class: "fields", onSubmit: create },
      h("label", {}, t("keyOwner"), h("input", { name: "account", required: true, maxLength: 64 })),
      h(
        "label",
        {},
        t("role"),
        h(
          "select",
          { name: "role" },
          ROLES.map((role) => h("option", { value: role, key: role }, t(`role_${role}`))),
        ),
      ),
      h("label", {}, t("keyNote"), h("input", { name: "label", maxLength: 64 })),
      h("button", { class: "primary", disabled: action.busy }, t("keyNew")),
    ),
    action.error,
    latest &&
      h(
        "div",
        { class: "card", role: "status" },
        h("p", {}, t("keySecret", { who: bidiIsolate(latest.account) })),
        h(Command, { command: latest.secret }),
      ),
  ];
}

/** @param {{ apiKey: Key, busy: boolean, onRevoke: () => void }} props */
function KeyRow({ apiKey, busy, onRevoke }) {
  return h(
    "tr",
    {},
    h(
      "th",
      { scope: "row" },
      h("bdi", {}, apiKey.account),
      h("small", {}, h("bdi", {}, apiKey.label)),
    ),
    h("td", { "data-label": t("role") }, t(`role_${apiKey.role}`)),
    h("td", { "data-label": t("since") }, formatTime(apiKey.created_at)),
    h(
      "td",
      {},
      apiKey.revoked_at === null
        ? h(ConfirmButton, {
            label: t("revoke"),
            name: t("revokeNamed", { who: apiKey.account, id: apiKey.id }),
            disabled: busy,
            onConfirm: onRevoke,
          })
        : h("small", {}, t("revoked", { when: formatTime(apiKey.revoked_at) })),
    ),
  );
}

export function Keys() {
  const keys = useFetch("v1/keys");
  const action = useAction();
  /** @type {Key[]} */
  const apiKeys = keys.value?.data ?? [];
  return h(
    "section",
    { "aria-labelledby": "keys" },
    h("h2", { id: "keys" }, t("keys")),
    h(NewKeyForm, { onCreated: keys.reload }),
    keys.error,
    action.error,
    apiKeys.length > 0 &&
      h(
        "table",
        { class: "machines keys" },
        h(
          "thead",
          {},
          h(
            "tr",
            {},
            [t("account"), t("role"), t("since")].map((title) =>
              h("th", { scope: "col", key: title }, title),
            ),
            h("td", {}),
          ),
        ),
        h(
          "tbody",
          {},
          apiKeys.map((apiKey) =>
            h(KeyRow, {
              key: apiKey.id,
              apiKey,
              busy: action.busy,
              onRevoke: () =>
                action.run(async () => {
                  await sendJson("DELETE", `v1/keys/${apiKey.id}`);
                  keys.reload();
                }),
            }),
          ),
        ),
      ),
  );
}
