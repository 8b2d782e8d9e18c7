// The governance page: proposals, the pool's policy, members, the public record, and contributors.

import { Contact } from "./about.js";
import { sendJson, signOut } from "./api.js";
import { Contributors } from "./contributors.js";
import { bidiIsolate, formatNumber, t } from "./i18n.js";
import { h } from "./lib.js";
import { Members } from "./members.js";
import { MotionForm } from "./motion.js";
import { PolicyForm, settingValue, tierName } from "./policy.js";
import { Proposal } from "./proposal.js";
import { PublicRecord } from "./record.js";
import { RecoveryReminder, signOutWarning } from "./recovery.js";
import { ConfirmButton, useAction, useFetch } from "./requests.js";
import { Tabs, useSection } from "./tabs.js";

/**
 * The account of this browser's API key.
 * @typedef {object} Account
 * @property {string | null} id
 * @property {string | null} account
 * @property {"operator" | "member" | "guest" | "service" | null} role
 * @property {boolean} votes whether the account may vote
 * @property {boolean} lends whether the account may create install commands
 * @property {boolean} invites whether the account may create invitations
 * @property {string | null} suspension the message, with the reason
 * @property {boolean} guests_serve whether its requests may reach guests' machines
 * @property {Record<string, number | null>} limits
 * @property {boolean} has_recovery_code one from signing up as a guest
 * @property {string | null} [public_name]
 * @property {import("./profile.js").Application | null} [application]
 */

const SECTIONS = /** @type {const} */ (["votes", "rules", "members", "record"]);
const POLL_MILLIS = 60_000;
const MAX_DECIDED_SHOWN = 10;

/**
 * Shows the current account, or asks for an API key with the text `promptKey`.
 * @param {{ account: Account | null, membership: import("./membership.js").Membership | null,
 *     promptKey: import("./i18n.js").TextKey }} props
 */
export function AccountStatus({ account, membership, promptKey }) {
  if (!account?.account) {
    return h(
      "p",
      { class: "byline" },
      t(promptKey),
      " ",
      h(
        "button",
        { type: "button", onClick: () => dispatchEvent(new Event("sahkar-key-required")) },
        t("keyEnter"),
      ),
    );
  }
  return h(
    "p",
    { class: "byline" },
    t("youAre", { name: bidiIsolate(account.account) }),
    " ",
    account.role === "service" && `${t("serviceKeyNote")} `,
    h(ConfirmButton, {
      label: t("keyRemove"),
      name: t("keyRemove"),
      warning: `${signOutWarning(account, membership)} ${t("signOutHidesChats")}`,

      onConfirm: signOut,
    }),
  );
}

/** Describes each tier's limits in one sentence. @param {import("./policy.js").Settings} settings */
function describeTierLimits(settings) {
  /** @type {Map<string, string[]>} */
  const tiers = new Map();
  for (const [name, value] of Object.entries(settings)) {
    const [group, tier, limit] = name.split(".");
    if (group === "tiers" && limit) {
      const tierLimits = tiers.get(tier) ?? [];
      tiers.set(tier, tierLimits);
      if (value !== "0") {
        const textKey = /** @type {import("./i18n.js").TextKey} */ (`rule_tiers_${limit}`);
        tierLimits.push(t("limit", { value: settingValue(name, value), limit: t(textKey) }));
      }
    }
  }
  return [...tiers].map(([tier, tierLimits]) =>
    t("ruleLimits", { tier: tierName(tier), limits: tierLimits.join(", ") || t("unlimited") }),
  );
}

/** @param {{ settings: import("./policy.js").Settings }} props */
function PolicySummary({ settings }) {
  const value = (/** @type {string} */ name) => settingValue(name, settings[name]);
  return h(
    "ul",
    { class: "policy-summary" },
    [
      t(settings.anonymous === "on" ? "ruleAnonymous" : "ruleKeys"),
      ...describeTierLimits(settings),
      t(settings["votes.members_decide"] === "on" ? "ruleMembers" : "ruleOperators"),
      t("ruleVotes", {
        open: value("votes.open_minutes"),
        quorum: value("votes.quorum_percent"),
        approval: value("votes.approval_percent"),
      }),
      ...(Number(settings["votes.quorum_scale"]) > 0
        ? [t("ruleQuorumScale", { scale: value("votes.quorum_scale") })]
        : []),
      t("ruleEmergency"),
      t("ruleNoLogging"),
      t("ruleNotice", { notice: value("pool.withdrawal_notice_seconds") }),
    ].map((sentence) => h("li", { key: sentence }, sentence)),
  );
}

/**
 * @param {{ about: import("./about.js").About | null, account: Account | null,
 *     membership: import("./membership.js").Membership | null,
 *     proposals: ReturnType<typeof useFetch> }} props
 */
export function GovernancePage({ about, account, membership, proposals }) {
  const action = useAction();
  const [selected, select] = useSection(SECTIONS);
  /** @type {import("./proposal.js").ProposalData[]} */
  const allProposals = proposals.value?.data ?? [];
  const open = allProposals.filter((proposal) => proposal.outcome === "open");
  const decided = allProposals.filter((proposal) => proposal.outcome !== "open");
  const guest = account?.role === "guest";
  // Guests see what visitors see.
  const signedIn = Boolean(account?.account) && !guest;
  const openIds = open.map((proposal) => proposal.id).join();
  // A proposal that closes may have changed the policy or the members.
  const policy = useFetch("v1/policy/settings", POLL_MILLIS, openIds);
  const members = useFetch(signedIn ? "v1/members" : "", POLL_MILLIS, openIds);
  const member = membership?.member;
  const mayPropose = member?.votes && member.own_key;
  const propose = async (/** @type {object} */ body) => {
    await sendJson("POST", "v1/proposals", body);
    proposals.reload();
    select("votes");
    scrollTo({ top: 0 });
  };
  const renderProposal = (/** @type {import("./proposal.js").ProposalData} */ proposal) =>
    h(Proposal, {
      key: proposal.id,
      listed: proposal,
      signedIn,
      membership,
      onVoted: proposals.reload,
    });
  const votes = [
    proposals.error,
    h("h2", {}, t("openVotes")),
    proposals.value && open.length === 0 && h("p", { class: "muted" }, t("noVotes")),
    h("ul", { class: "cards" }, open.map(renderProposal)),
    mayPropose && [
      h("h2", {}, t("motionTitle")),
      h(MotionForm, {
        members: [...(members.value?.data ?? []), ...(members.value?.applicants ?? [])],
        propose,
      }),
    ],
    decided.length > 0 && h("h2", {}, t("decidedVotes")),
    h("ul", { class: "cards" }, decided.slice(0, MAX_DECIDED_SHOWN).map(renderProposal)),
    decided.length > MAX_DECIDED_SHOWN &&
      h(
        "details",
        {},
        h("summary", {}, `${t("more")} (${formatNumber(decided.length - MAX_DECIDED_SHOWN)})`),
        h("ul", { class: "cards" }, decided.slice(MAX_DECIDED_SHOWN).map(renderProposal)),
      ),
  ];
  const rules = [
    h("h2", {}, t("policySummary")),
    policy.error,
    policy.value && [
      h(PolicySummary, { settings: policy.value.settings }),
      h(
        "details",
        {},
        h("summary", {}, t("allRules")),
        h(PolicyForm, {
          settings: policy.value.settings,
          readOnly: !mayPropose,
          submitLabel: "propose",
          busy: action.busy,
          requireReason: true,
          onSave: (changes, why) => action.run(() => propose({ why, changes })),
        }),
        action.error,
      ),
    ],
  ];
  const content = {
    votes,
    rules,
    members: [
      members.error,
      members.value && h(Members, members.value),
      h(Contributors, { account }),
    ],
    record: h(PublicRecord, {
      guest,
      signedIn,
      revision: open.map(({ id, yes, no }) => [id, yes, no]).join(),
      propose: mayPropose ? propose : null,
    }),
  };
  return h(
    "main",
    { id: "content", class: "page" },
    h("h1", {}, t("governanceTitle")),
    h("p", { class: "lead" }, t("governanceIntro")),
    h(AccountStatus, { account, membership, promptKey: "keyToVote" }),
    h(RecoveryReminder, { membership, href: "account" }),
    guest && [h("p", {}, t("guestNote")), h(Contact, { about })],
    member && !mayPropose && h("p", {}, t(member.own_key ? "candidateNote" : "issuedKeyNote")),
    h(Tabs, { page: "together", selected, onSelect: select, content }),
  );
}
