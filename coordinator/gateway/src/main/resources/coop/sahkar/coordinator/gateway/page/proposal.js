// A proposal, either open for voting or decided.

import { sendJson } from "./api.js";
import { ModelFit } from "./capacity.js";
import { bidiIsolate, formatTime, t } from "./i18n.js";
import { h } from "./lib.js";
import { describeChange } from "./policy.js";
import { describeMotion, RecordEntry } from "./record-entry.js";
import { useAction, useFetch } from "./requests.js";
import { CAN_SIGN, leafHash, submitStatement } from "./signing.js";

/**
 * @typedef {object} ProposalData
 * @property {string} id
 * @property {string} author
 * @property {string} why
 * @property {{ name: string, value: string, now: string | null }[]} changes
 * @property {number} opened_at
 * @property {number} closes_at
 * @property {"open" | "adopted" | "rejected" | "no_quorum" | "impossible"} outcome
 * @property {number} yes
 * @property {number} no
 * @property {number} members
 * @property {number} votes_needed
 * @property {boolean} may_vote
 * @property {boolean | null} own_vote
 * @property {string} kind
 * @property {string} subject
 * @property {boolean} secret_ballots
 * @property {string} record_entry empty until every coordinator supports the public record
 * @property {number | null} overridden_at the index of the entry in which an operator overrode it
 */

/** @typedef {import("./membership.js").Membership} Membership */

/**
 * Takes a proposal's content from its record entry, so that a ballot signs the text on the page.
 * @param {ProposalData} listed
 * @returns {ProposalData}
 */
function withRecordedContent(listed) {
  if (!listed.record_entry) {
    return listed;
  }
  const entry = JSON.parse(listed.record_entry);
  return {
    ...listed,
    id: entry.id,
    author: entry.author,
    why: entry.reason,
    kind: entry.kind,
    subject: entry.subject ?? "",
    closes_at: entry.closes_at / 1000,
    secret_ballots: entry.secret,
    changes: Object.entries(entry.changes).map(([name, value]) => ({
      name,
      value,
      now: listed.changes.find((change) => change.name === name)?.now ?? null,
    })),
  };
}

/** The action that a proposal would overturn. @param {{ index: number }} props */
function ContestedEntry({ index }) {
  const { value, error } = useFetch(`v1/record?from=${index}&limit=1`);
  const text = value?.data[0]?.entry;
  return text
    ? h("p", { class: "byline" }, h(RecordEntry, { index, entry: JSON.parse(text) }))
    : error;
}

/**
 * What the proposal asks for, in one line.
 * @param {ProposalData} proposal
 */
function titleOf({ kind, subject, changes }) {
  return changes.length === 1
    ? describeChange(changes[0].name, changes[0].value, null)
    : describeMotion(kind, subject);
}

/** @param {{ proposal: ProposalData }} props */
function Changes({ proposal }) {
  const open = proposal.outcome === "open";
  const title = open ? "ifPasses" : proposal.outcome === "adopted" ? "changed" : "wouldChange";
  return [
    h("p", { class: "muted" }, t(title)),
    h(
      "ul",
      { class: "changes" },

      proposal.changes.map(({ name, value, now }) =>
        h("li", { key: name }, describeChange(name, value, open ? now : null)),
      ),
    ),
  ];
}

/**
 * The tally, as a bar whose full width represents all members.
 * @param {{ proposal: ProposalData }} props
 */
function TallyBar({ proposal }) {
  const { yes, no, members } = proposal;
  return h(
    "div",
    { class: "tally", "aria-hidden": "true" },
    yes > 0 && h("span", { class: "for", style: { flexGrow: yes } }),
    no > 0 && h("span", { class: "against", style: { flexGrow: no } }),
    h("span", { style: { flexGrow: Math.max(0, members - yes - no) } }),
  );
}

/** @param {{ proposal: ProposalData, membership: Membership, onVoted: () => void }} props */
function VoteButtons({ proposal, membership, onVoted }) {
  const action = useAction();
  const { member, signs } = membership;
  if (!signs && member.devices.length > 0) {
    return h(
      "p",
      {},
      t(CAN_SIGN ? "deviceNotRegistered" : "signingUnavailable"),
      " ",
      h("a", { href: "account" }, t("accountTitle")),
    );
  }
  /** @param {boolean} inFavour */
  const button = (inFavour) =>
    h(
      "button",
      {
        type: "button",
        disabled: action.busy,
        "aria-pressed": proposal.own_vote === inFavour,
        onClick: () =>
          action.run(async () => {
            if (signs) {
              const hash = await leafHash(proposal.record_entry);
              await submitStatement(`ballot ${proposal.id} ${hash} ${inFavour ? "yes" : "no"}`);
            } else {
              await sendJson("POST", `v1/proposals/${proposal.id}/vote`, { in_favour: inFavour });
            }
            onVoted();
          }),
      },
      t(inFavour ? "yes" : "no"),
    );
  return [
    h(
      "p",
      { class: "ballot-note" },
      t(proposal.secret_ballots ? "ballotHidden" : "ballotPublic"),
      " ",
      t(signs ? "ballotSigned" : "ballotUnsigned"),
    ),
    h(
      "div",
      { class: "toggle-group vote", role: "group", "aria-label": proposal.why },
      button(true),
      button(false),
      proposal.own_vote !== null && h("small", {}, t("yourVote")),
    ),
    action.error,
  ];
}

/**
 * @param {{ listed: ProposalData, signedIn: boolean, membership: Membership | null,
 *     onVoted: () => void }} props
 */
export function Proposal({ listed, signedIn, membership, onVoted }) {
  const proposal = withRecordedContent(listed);
  const { outcome, yes, no, members } = proposal;
  const open = outcome === "open";
  return h(
    "li",
    { class: "card" },
    h(
      "h3",
      {},
      titleOf(proposal),
      " ",
      !open && h("span", { class: outcome === "adopted" ? "good" : "state" }, t(outcome)),
      proposal.overridden_at !== null && [" ", h("span", { class: "bad" }, t("overridden"))],
    ),
    h(
      "p",
      { class: "muted" },
      t("proposedBy", { who: bidiIsolate(proposal.author), when: formatTime(proposal.opened_at) }),
      ` · ${proposal.id}`,
    ),
    h("p", { dir: "auto" }, proposal.why),
    proposal.changes.length > 0 && h(Changes, { proposal }),
    open &&
      signedIn &&
      ["publish", "replace"].includes(proposal.kind) &&
      h(ModelFit, { reference: proposal.subject }),
    open &&
      signedIn &&
      proposal.kind === "overturn" &&
      h(ContestedEntry, { index: Number(proposal.subject) }),
    open && proposal.kind === "approve_key" && h("p", {}, t("approveKeyHint")),
    open && ["recall", "expel"].includes(proposal.kind) && h("p", {}, t("recallHint")),
    proposal.overridden_at !== null &&
      h("p", {}, t("overriddenAt", { index: String(proposal.overridden_at) })),
    h(TallyBar, { proposal }),
    h("p", {}, t("tally", { yes, no, members })),
    open &&
      h(
        "p",
        { class: "muted" },
        t("quorum", { needed: proposal.votes_needed, when: formatTime(proposal.closes_at) }),
      ),
    open && proposal.may_vote && membership && h(VoteButtons, { proposal, membership, onVoted }),
    open &&
      membership?.member.votes &&
      membership.member.own_key &&
      !proposal.may_vote &&
      h(
        "p",
        { class: "muted" },
        t(proposal.kind === "approve_key" ? "approveKeyExcluded" : "joinedAfterProposal"),
      ),
  );
}
