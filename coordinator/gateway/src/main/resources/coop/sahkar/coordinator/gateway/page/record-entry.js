// Describes one entry of the public record in plain words.

import { bidiIsolate, formatCredits, formatTime, t, textForCode } from "./i18n.js";
import { h } from "./lib.js";
import { describeChange } from "./policy.js";

/** An entry's fields depend on its `type`. @typedef {Record<string, any>} Entry */

/** A posting can name every account of the pool. */
const MAX_ITEMS_SHOWN = 10;

/** @param {string[]} items */
function formatList(items) {
  const shown = items.slice(0, MAX_ITEMS_SHOWN).map(bidiIsolate).join(", ") || "–";
  const count = items.length - MAX_ITEMS_SHOWN;
  return count > 0 ? t("listAndMore", { shown, count }) : shown;
}

/** @param {Record<string, number>} amounts micro-credits by account */
function formatAmounts(amounts) {
  return formatList(
    Object.entries(amounts)
      .sort((a, b) => b[1] - a[1])
      .map(([account, micros]) => `${account} (${formatCredits(micros)})`),
  );
}

/** What a proposal asks for, other than settings. @param {string} kind @param {string} [subject] */
export function describeMotion(kind, subject = "") {
  if (kind === "approve_key") {
    const [member, device] = subject.split(":").map(bidiIsolate);
    return t("motion_approve_key", { member, device });
  }
  const values = {
    subject: bidiIsolate(
      kind === "admit"
        ? subject.replaceAll(",", ", ")
        : subject.replace(/(@[0-9a-f]{12})[0-9a-f]{52}$/, "$1"),
    ),
  };
  return textForCode("motion", kind, values) || `${kind} ${values.subject}`;
}

/** Some actions have one text for each kind of value. @param {Entry} entry */
function actionCode({ action, value }) {
  if (action === "notice" && !value) {
    return "notice_removed";
  }
  return action === "pinned" ? `pinned_${value}` : action;
}

/** Empty for an entry that only a newer coordinator knows. @param {Entry} entry */
function summarize(entry) {
  const values = Object.fromEntries(
    Object.entries(entry).map(([name, value]) => [
      name,
      typeof value === "string" ? bidiIsolate(value) : value,
    ]),
  );
  if (entry.effective_at || entry.expires_at) {
    values.when = formatTime((entry.effective_at || entry.expires_at) / 1000);
  }
  switch (entry.type) {
    case "start":
      return t("entry_start", {
        members: formatList(entry.members),
        operators: formatList(entry.operators),
        models: formatList(entry.models),
      });
    case "posting":
      return t("entry_posting", {
        earned: formatAmounts(entry.earned),
        spent: formatAmounts(entry.spent),
      });
    case "approval_required":
      return t("entry_approval_required", { ...values, issuers: formatList(entry.issuers) });
    case "proposal":
      return t("entry_proposal", { ...values, motion: describeMotion(entry.kind, entry.subject) });
    case "ballot":
      return t(entry.in_favour ? "entry_ballot_yes" : "entry_ballot_no", {
        ...values,
        signed: t(entry.signature ? "signed" : "unsigned"),
      });
    case "result":
      return t("entry_result", { ...values, outcome: t(entry.outcome), tally: t("tally", values) });
    case "action":
      return textForCode("action", actionCode(entry), { value: "–", ...values });
    default:
      return textForCode("entry", entry.type, values);
  }
}

/** @param {{ index: number, entry: Entry }} props */
export function RecordEntry({ index, entry }) {
  const byVote = entry.proposal && entry.type !== "ballot" && entry.type !== "result";
  const details = [
    ...Object.entries(entry.changes ?? {}).map(([name, value]) =>
      describeChange(name, value, entry.before?.[name] || null),
    ),
    entry.min_stages > 0 && t("entryMinStages", { count: entry.min_stages }),
    entry.accounts?.length > 1 && t("entryAccounts", { accounts: formatList(entry.accounts) }),
    entry.action === "lockdown" &&
      entry.since > 0 &&
      t("entryLockdownSince", { when: formatTime(entry.since / 1000) }),
    entry.owner && t("entryOwner", { who: bidiIsolate(entry.owner) }),
    entry.invitation && t("entryInvitation", { id: bidiIsolate(entry.invitation) }),
    entry.overrides?.length > 0 && t("entryOverrides", { proposals: formatList(entry.overrides) }),
    entry.reason && t("entryReason", { reason: bidiIsolate(entry.reason) }),
    entry.problem,
  ];
  const origin = [
    `#${index}`,
    formatTime(entry.at / 1000),
    entry.by && t("entryBy", { who: bidiIsolate(entry.by) }),
    byVote && t("entryByVote", { proposal: entry.proposal }),
    entry.key_issued_by && t("entryIssuedKey", { who: bidiIsolate(entry.key_issued_by) }),
  ];
  return h(
    "span",
    { class: "entry" },
    summarize(entry) || h("code", {}, JSON.stringify(entry)),
    details.filter(Boolean).map((detail) => h("span", {}, detail)),
    h("small", {}, origin.filter(Boolean).join(" · ")),
  );
}
