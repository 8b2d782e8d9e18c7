// A proposed policy change, either open for voting or decided.

import { sendJson } from "./api.js";
import { bidiIsolate, formatNumber, formatTime, t } from "./i18n.js";
import { h } from "./lib.js";
import { settingName, settingValue } from "./policy.js";
import { useAction } from "./requests.js";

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
 * @property {number | null} log_index
 * @property {boolean} may_vote
 * @property {boolean | null} own_vote
 */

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
        h(
          "li",
          { key: name },
          t(open && now !== null ? "settingChange" : "settingValue", {
            name: settingName(name),
            now: settingValue(name, now ?? ""),
            value: settingValue(name, value),
          }),
        ),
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

/** @param {{ proposal: ProposalData, onVoted: () => void }} props */
function VoteButtons({ proposal, onVoted }) {
  const action = useAction();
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
            await sendJson("POST", `v1/proposals/${proposal.id}/vote`, { in_favour: inFavour });
            onVoted();
          }),
      },
      t(inFavour ? "yes" : "no"),
    );
  return [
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
 * @param {{ proposal: ProposalData, account: import("./governance.js").Account | null,
 *     onVoted: () => void }} props
 */
export function Proposal({ proposal, account, onVoted }) {
  const { outcome, yes, no, members } = proposal;
  const open = outcome === "open";
  return h(
    "li",
    { class: "card" },
    h(
      "h3",
      {},
      h("bdi", {}, proposal.why),
      " ",
      !open && h("span", { class: outcome === "adopted" ? "good" : "state" }, t(outcome)),
    ),
    h(
      "p",
      { class: "muted" },
      t("proposedBy", { who: bidiIsolate(proposal.author), when: formatTime(proposal.opened_at) }),
    ),
    h(Changes, { proposal }),
    h(TallyBar, { proposal }),
    h("p", {}, t("tally", { yes, no, members })),
    open &&
      h(
        "p",
        { class: "muted" },
        t("quorum", { needed: proposal.votes_needed, when: formatTime(proposal.closes_at) }),
      ),
    open && proposal.may_vote && h(VoteButtons, { proposal, onVoted }),
    open &&
      account?.votes &&
      !proposal.may_vote &&
      h("p", { class: "muted" }, t("joinedAfterProposal")),
    proposal.log_index !== null &&
      h("p", { class: "muted" }, t("inLog", { index: formatNumber(proposal.log_index) })),
  );
}
