// Creates, lists and revokes API keys.

import { sendJson, withReason } from "./api.js";
import { Copyable, section } from "./controls.js";
import { bidiIsolate, formatTime, t } from "./i18n.js";
import { h, useState } from "./lib.js";
import { ConfirmButton, ReasonInput, useAction, useFetch } from "./requests.js";
import { describeServedBy, ServedByInput, servedByField } from "./served-by.js";
import { LongTable } from "./tables.js";

/**
 * @typedef {object} Key
 * @property {string} id
 * @property {string} account
 * @property {"member" | "guest" | "service" | "operator"} role
 * @property {string} tier
 * @property {string} label
 * @property {string} created_by
 * @property {string[]} served_by
 * @property {number} created_at
 * @property {number | null} revoked_at
 */

const POLL_MILLIS = 60_000;
const ROLES = /** @type {const} */ (["member", "service", "operator"]);

/** @param {string} name empty if the pool does not know who created the key */
export function describeCreator(name) {
  return name ? t("keyCreatedBy", { who: bidiIsolate(name) }) : t("keyCreatorUnknown");
}

/** @param {{ membersDecide: boolean, onCreated: () => void }} props members appoint operators */
function NewKeyForm({ membersDecide, onCreated }) {
  const action = useAction();
  const [latest, setLatest] = useState(
    /** @type {{ account: string, secret: string } | null} */ (null),
  );
  const [servedBy, setServedBy] = useState("");
  const create = async (/** @type {any} */ event) => {
    event.preventDefault();
    const form = event.target;
    const { reason, account, role, label } = Object.fromEntries(new FormData(form));
    const request = { account, role, label, ...servedByField(servedBy) };
    const succeeded = await action.run(async () =>
      setLatest(await sendJson("POST", withReason("v1/keys", String(reason)), request)),
    );
    if (succeeded) {
      form.reset();
      setServedBy("");
      onCreated();
    }
  };
  return [
    h(
      "form",
      { class: "fields wide", onSubmit: create },
      h("label", {}, t("keyOwner"), h("input", { name: "account", required: true, maxLength: 64 })),
      h(
        "label",
        {},
        t("role"),
        h(
          "select",
          { name: "role" },
          ROLES.filter((role) => !membersDecide || role !== "operator").map((role) =>
            h("option", { value: role, key: role }, t(`role_${role}`)),
          ),
        ),
      ),
      h("label", {}, t("keyNote"), h("input", { name: "label", maxLength: 64 })),
      h(ServedByInput, { value: servedBy, onChange: setServedBy }),
      h(ReasonInput, null),
      h("button", { class: "primary", disabled: action.busy }, t("keyNew")),
    ),
    action.error,
    latest &&
      h(
        "div",
        { class: "card", role: "status" },
        h("p", {}, t("keySecret", { who: bidiIsolate(latest.account) })),
        h(Copyable, { text: latest.secret }),
      ),
  ];
}

/** @param {{ membersDecide: boolean, revision: unknown }} props a change of `revision` reloads them */
export function Keys({ membersDecide, revision }) {
  const keys = useFetch("v1/keys", POLL_MILLIS, revision);
  /** @type {Key[]} */
  const apiKeys = keys.value?.data ?? [];
  const operatorKeys = apiKeys.filter((key) => key.role === "operator" && key.revoked_at === null);
  const renderRevocation = (/** @type {Key} */ apiKey) =>
    operatorKeys.length === 1 && operatorKeys[0] === apiKey
      ? h("small", {}, t("lastOperatorKey"))
      : h(ConfirmButton, {
          label: t("revoke"),
          name: t("revokeNamed", { who: apiKey.account, id: apiKey.id }),
          reason: membersDecide ? "required" : "optional",
          onConfirm: (reason) =>
            sendJson("DELETE", withReason(`v1/keys/${apiKey.id}`, reason)).then(keys.reload),
        });
  const row = (/** @type {Key} */ apiKey) => ({
    key: apiKey.id,
    cells: [
      [
        h("bdi", {}, apiKey.account),
        h(
          "small",
          {},
          h("bdi", {}, apiKey.label === "recovered" ? t("keyOfDevice") : apiKey.label),
        ),
        h("small", {}, describeServedBy(apiKey.served_by)),
      ],
      t(`role_${apiKey.role}`),
      [formatTime(apiKey.created_at), h("small", {}, describeCreator(apiKey.created_by))],
      apiKey.revoked_at === null
        ? renderRevocation(apiKey)
        : h("small", {}, t("revoked", { when: formatTime(apiKey.revoked_at) })),
    ],
  });
  return section(
    "keys",
    t("keys"),
    h(NewKeyForm, { membersDecide, onCreated: keys.reload }),
    keys.error,
    h(LongTable, {
      name: "keys",
      title: t("keys"),
      items: apiKeys,
      words: ({ account, label, id }) => [account, label, id],
      findsPeople: true,
      titles: [t("account"), t("role"), t("since"), ""],
      row,
    }),
  );
}
