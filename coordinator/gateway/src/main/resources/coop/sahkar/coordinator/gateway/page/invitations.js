// Creates, lists and revokes invitation links.

import { sendJson } from "./api.js";
import { Copyable, section } from "./controls.js";
import { formatNumber, formatTime, t, textForCode } from "./i18n.js";
import { h, useState } from "./lib.js";
import { QrCode } from "./qr.js";
import { ConfirmButton, useAction, useFetch } from "./requests.js";
import { LongTable } from "./tables.js";

/**
 * @typedef {object} Invitation
 * @property {string} id
 * @property {string} role
 * @property {string | null} created_by null if it was created on the coordinator's machine
 * @property {number} expires_at
 * @property {number} uses_left
 * @property {string} state
 */

/** @typedef {{ id: string, link: string, role: string, expires_at: number, qr: string[] }} NewInvitation */

const POLL_MILLIS = 15_000;
const ROLES = /** @type {const} */ (["member", "guest"]);

/** @param {{ invitation: NewInvitation }} props */
function NewLink({ invitation }) {
  const certificate = useFetch(
    invitation.link.startsWith("https:") ? "health/certificate" : "",
  ).value;
  const advice = invitation.role === "guest" ? "guestInvitationCreated" : "invitationCreated";
  return h(
    "div",
    { class: "card new-invitation", role: "status" },
    h(
      "div",
      {},
      h("p", {}, t(advice, { when: formatTime(invitation.expires_at) })),
      h(Copyable, { id: "invitation-link", label: t("invitationLink"), text: invitation.link }),
      certificate?.trusted === false && h("p", { class: "muted" }, t("invitationWarning")),
    ),
    h(QrCode, { rows: invitation.qr }),
  );
}

/** @param {string} name @param {string} label @param {number} defaultValue */
function countField(name, label, defaultValue) {
  return h(
    "label",
    {},
    label,
    h("input", { name, type: "number", min: 1, required: true, defaultValue }),
  );
}

/** @param {{ operator: boolean }} props only operators invite guests */
export function Invitations({ operator }) {
  const list = useFetch("v1/invitations", POLL_MILLIS);
  const action = useAction();
  const [latest, setLatest] = useState(/** @type {NewInvitation | null} */ (null));
  const create = (/** @type {any} */ event) => {
    event.preventDefault();
    const { days, uses, role } = event.target.elements;
    action.run(async () => {
      const request = { days: days.valueAsNumber, uses: uses.valueAsNumber, role: role?.value };
      setLatest(await sendJson("POST", "v1/invitations", request));
      list.reload();
    });
  };
  const revoke = async (/** @type {string} */ id) => {
    await sendJson("DELETE", `v1/invitations/${encodeURIComponent(id)}`);
    setLatest(latest?.id === id ? null : latest);
    list.reload();
  };
  /** @type {Invitation[]} */
  const invitations = list.value?.data ?? [];
  return section(
    "invitations",
    t("invitations"),
    h("p", {}, t("invitationsIntro")),
    h(
      "form",
      { class: "fields", onSubmit: create },
      countField("days", t("invitationDays"), 7),
      countField("uses", t("invitationUses"), 1),
      operator &&
        h(
          "label",
          {},
          t("invitationRole"),
          h(
            "select",
            { name: "role" },
            ROLES.map((role) =>
              h("option", { key: role, value: role }, t(`invitationRole_${role}`)),
            ),
          ),
        ),
      h("button", { class: "primary", disabled: action.busy }, t("invitationNew")),
    ),
    list.error,
    action.error,
    latest && h(NewLink, { invitation: latest }),
    h(LongTable, {
      name: "invitations",
      title: t("invitations"),
      items: invitations,
      words: ({ id, created_by }) => [created_by, id],
      findsPeople: operator,
      titles: [t("invitation"), t("createdBy"), t("expires"), t("usesLeft"), ""],
      row: ({ id, role, created_by, expires_at, uses_left, state }) => {
        const ended = textForCode("invitation", state);
        return {
          key: id,
          cells: [
            [
              h("code", {}, id),
              role === "guest" && [" ", h("span", { class: "state" }, t("roleName_guest"))],
            ],
            h("bdi", {}, created_by ?? t("createdOnHost")),
            formatTime(expires_at),
            formatNumber(uses_left),
            ended
              ? h("span", { class: "state" }, ended)
              : h(ConfirmButton, {
                  label: t("revoke"),
                  name: t("revokeInvitation", { id }),
                  onConfirm: () => revoke(id),
                }),
          ],
        };
      },
    }),
  );
}
