// The public record, newest entry first.

import { section } from "./controls.js";
import { t } from "./i18n.js";
import { h, useState } from "./lib.js";
import { RecordEntry } from "./record-entry.js";
import { ConfirmButton, useFetch } from "./requests.js";

/** Opens a proposal; null if the user may not. @typedef {((body: object) => Promise<void>) | null} Propose */

const PAGE_SIZE = 15;
const POLL_MILLIS = 30_000;

const ROUTINE = "sign_up,issue_token,enrol_node,remove_node";

/** The choices of what the list shows, with the query of each. */
const KINDS = {
  decisions: { skip: `ballot,posting,${ROUTINE}` },
  votes: { only: "proposal,result" },
  actions: { only: "action", skip: ROUTINE },
  members: { only: "member_joined,member_left,appoint,recall,admit_account" },
  routine: { only: ROUTINE },
  all: {},
};

/** The actions that OverturnRules.java can undo. */
const REVERSIBLE_ACTIONS = [
  "appoint",
  "block_address",
  "cancel_withdrawal",
  "change_tier",
  "context_length",
  "create_invitation",
  "defaults",
  "draft_model",
  "exclude_worker",
  "issue_key",
  "lockdown",
  "notice",
  "pinned",
  "policy",
  "publish",
  "readmit_worker",
  "revoke_key",
  "revoke_node",
  "suspend",
  "withdraw",
];

/** @param {{ index: number, entry: import("./record-entry.js").Entry, propose: Propose }} props */
function Row({ index, entry, propose }) {
  const reversible =
    entry.type === "replacement_requested" ||
    (!entry.proposal && REVERSIBLE_ACTIONS.includes(entry.action));
  const subject = String(index);
  return h(
    "li",
    {},
    h(RecordEntry, { index, entry }),
    propose &&
      reversible &&
      h(ConfirmButton, {
        label: t("overturn"),
        name: `${t("overturn")} #${index}`,
        reason: "required",

        onConfirm: (why) => propose({ kind: "overturn", subject, why }),
      }),
  );
}

/** @param {{ revision: string, propose: Propose }} props */
function Entries({ revision, propose }) {
  const [kind, setKind] = useState(/** @type {keyof typeof KINDS} */ ("decisions"));
  // The `before` index of each page that the user has turned to.
  const [cursors, setCursors] = useState(/** @type {number[]} */ ([]));
  const query = new URLSearchParams({
    limit: String(PAGE_SIZE),
    ...KINDS[kind],
    ...(cursors.length > 0 && { before: String(cursors.at(-1)) }),
  });
  const { value: page, error } = useFetch(`v1/record?${query}`, POLL_MILLIS, revision);
  /** @type {{ index: number, entry: string }[]} */
  const entries = page?.data ?? [];
  const onChange = (/** @type {any} */ event) => {
    setKind(event.target.value);
    setCursors([]);
  };
  /** @param {string} label @param {boolean} disabled @param {number[]} target */
  const button = (label, disabled, target) =>
    h("button", { type: "button", disabled, onClick: () => setCursors(target) }, label);
  return [
    h(
      "label",
      {},
      t("recordKind"),
      " ",
      h(
        "select",
        { value: kind, onChange },
        Object.keys(KINDS).map((value) =>
          h(
            "option",
            { key: value, value },
            t(/** @type {import("./i18n.js").TextKey} */ (`recordKind_${value}`)),
          ),
        ),
      ),
    ),
    error,
    h(
      "ul",
      { class: "rows record" },
      entries
        .map(({ index, entry }) => h(Row, { key: index, index, entry: JSON.parse(entry), propose }))
        .reverse(),
    ),
    page &&
      h(
        "p",
        { class: "pagination" },
        button(t("newer"), cursors.length === 0, cursors.slice(0, -1)),
        button(t("older"), page.start === 0, [...new Set([...cursors, page.start])]),
      ),
  ];
}

/**
 * Visitors load the record on request, because the pool may ask them for an API key.
 * @param {{ signedIn: boolean, guest: boolean, revision: string, propose: Propose }} props a change
 *     of `revision` reloads the entries
 */
export function PublicRecord({ signedIn, guest, revision, propose }) {
  const [requested, setRequested] = useState(false);
  if (guest) {
    return section("record", t("record"), h("p", {}, t("recordMembersOnly")));
  }
  return section(
    "record",
    t("record"),
    h("p", {}, t("recordIntro"), " ", h("code", {}, "sahkar record verify")),
    signedIn || requested
      ? h(Entries, { revision, propose })
      : h("button", { type: "button", onClick: () => setRequested(true) }, t("recordShow")),
  );
}
