// A proposed policy change, either open for voting or decided.

import { sendJson } from "./api.js";
import { bidiIsolate, formatNumber, formatTime, t } from "./i18n.js";
import { h } from "./lib.js";
import { ruleName, ruleValue } from "./policy.js";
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
    h("p", { class: "quiet" }, t(title)),
    h(
      "ul",
      { class: "changes" },
      proposal.changes.map(({ name, value, now }) =>
        h(
          "li",
          { key: name },
          t(open && now !== null ? "becomes" : "set", {
            name: ruleName(name),
            now: ruleValue(name, now ?? ""),
            value: ruleValue(name, value),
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
    { class: "ballot", "aria-hidden": "true" },
    yes > 0 && h("span", { class: "for", style: { flexGrow: yes } }),
    no > 0 && h("span", { class: "against", style: { flexGrow: no } }),
    h("span", { style: { flexGrow: Math.max(0, members - yes - no) } }),
  );
}

/** `again` reloads the proposals. @param {{ proposal: ProposalData, again: () => void }} props */
function VoteButtons({ proposal, again }) {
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
            again();
          }),
      },
      t(inFavour ? "yes" : "no"),
    );
  return [
    h(
      "div",
      { class: "choice vote", role: "group", "aria-label": proposal.why },
      button(true),
      button(false),
      proposal.own_vote !== null && h("small", {}, t("yourVote")),
    ),
    action.problem,
  ];
}

/**
 * @param {{ proposal: ProposalData, account: import("./governance.js").Account | null,
 *     again: () => void }} props
 */
export function Proposal({ proposal, account, again }) {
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
      { class: "quiet" },
      t("proposedBy", { who: bidiIsolate(proposal.author), when: formatTime(proposal.opened_at) }),
    ),
    h(Changes, { proposal }),
    h(TallyBar, { proposal }),
    h("p", {}, t("counted", { yes, no, members })),
    open &&
      h(
        "p",
        { class: "quiet" },
        t("needed", { needed: proposal.votes_needed, when: formatTime(proposal.closes_at) }),
      ),
    open && proposal.may_vote && h(VoteButtons, { proposal, again }),
    open && account?.votes && !proposal.may_vote && h("p", { class: "quiet" }, t("cameLater")),
    proposal.log_index !== null &&
      h("p", { class: "quiet" }, t("inLog", { index: formatNumber(proposal.log_index) })),
  );
}
