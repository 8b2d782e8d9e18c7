// The page for the user's own account: usage, API keys, devices, machines and example requests.

import { AccountRequired, Terms } from "./about.js";
import { sendJson, signOut } from "./api.js";
import { chats } from "./chats.js";
import { Copyable, Figures, section, Table } from "./controls.js";
import { Devices } from "./devices.js";
import { AccountStatus } from "./governance.js";
import { MachineHistory } from "./history.js";
import { bidiIsolate, formatBytes, formatCredits, formatNumber, formatTime, t } from "./i18n.js";
import { Invitations } from "./invitations.js";
import { LendMachine } from "./join.js";
import { describeCreator } from "./keys.js";
import { h, useState } from "./lib.js";
import { hasMemberRole } from "./membership.js";
import { ApplyForMembership, PublicName } from "./profile.js";
import { GuestRecoveryCode, RecoveryCode, RecoveryReminder, StorageWarning } from "./recovery.js";
import { ConfirmButton, useAction, useFetch } from "./requests.js";
import { renderMachineName } from "./ring.js";
import { describeServedBy, ServedByInput, servedByField } from "./served-by.js";
import { Snippets } from "./snippets.js";
import { Usage } from "./usage.js";

/** @typedef {{ id: string, label: string, created_at: number, created_by: string, current: boolean, device?: string, served_by: string[] }} OwnKey */
/** @typedef {{ id: string, name: string, memory_bytes: number, joined_at: number, connected: boolean, state?: string, activity?: string, history?: import("./history.js").History | null, unclaimed_micros: number }} OwnMachine */

const POLL_MILLIS = 5_000;
const LEDGER_POLL_MILLIS = 15_000;
/** With more machines, their histories start folded. */
const MAX_OPEN_HISTORIES = 3;

/**
 * What the account's machines have given, beside what it has used.
 * @param {import("./profile.js").Props} props
 */
function Given({ account, onChanged }) {
  const ledger = useFetch(
    `v1/ledger?${new URLSearchParams({ account: account.account ?? "" })}`,
    LEDGER_POLL_MILLIS,
  ).value;
  /** @type {OwnMachine[]} */
  const machines = useFetch("v1/account/machines", LEDGER_POLL_MILLIS).value?.data ?? [];
  const { earned_micros = 0, spent_micros = 0, priority = 1 } = ledger?.data[0] ?? {};
  const lent = machines
    .filter((machine) => machine.connected)
    .reduce((sum, machine) => sum + machine.memory_bytes, 0);
  const times = formatNumber(Math.floor(priority * 10) / 10);
  const credits = (/** @type {number} */ micros) =>
    formatNumber(micros / 1e6, { maximumSignificantDigits: 3 });
  return (
    (machines.length > 0 || earned_micros > 0 || account.public_name) &&
    section(
      "given",
      t("youGave"),
      h(Figures, {
        figures: [
          ...(machines.some((machine) => machine.memory_bytes > 0)
            ? [[t("lentNow"), formatBytes(lent)]]
            : []),
          [t("creditsEarned"), credits(earned_micros)],
          [t("creditsUsed"), credits(spent_micros)],
          [t("priority"), `${times}×`],
        ],
      }),
      h("p", {}, t("priorityNote", { times })),
      account.role === "guest" && h("p", {}, t("guestIsChecked")),
      h(PublicName, { account, onChanged }),
      account.role === "guest" &&
        (machines.length > 0 || account.application) &&
        h(ApplyForMembership, { account, onChanged }),
    )
  );
}

/** A key from signing in or up is called after its device. @param {OwnKey} key */
function nameOf({ id, label, device }) {
  return (["", "recovered", "sign-up"].includes(label) && device) || label || id;
}

/** @param {{ revision: string }} props a change of `revision` loads the keys again */
function OwnKeys({ revision }) {
  const list = useFetch("v1/account/keys", 0, revision);
  const action = useAction();
  const [latest, setLatest] = useState(/** @type {{ id: string, key: string } | null} */ (null));
  /** @type {OwnKey[]} */
  const keys = list.value?.data ?? [];
  const [servedBy, setServedBy] = useState("");
  const create = (/** @type {any} */ event) => {
    event.preventDefault();
    const form = event.target;
    action.run(async () => {
      const label = form.elements.label.value.trim();
      setLatest(
        await sendJson("POST", "v1/account/keys", {
          label,
          ...servedByField(servedBy),
        }),
      );
      form.reset();
      setServedBy("");
      list.reload();
    });
  };
  const revoke = async (/** @type {OwnKey} */ key) => {
    await sendJson("DELETE", `v1/account/keys/${encodeURIComponent(key.id)}`);
    if (key.current) {
      signOut();
    } else {
      setLatest(latest?.id === key.id ? null : latest);
      list.reload();
    }
  };
  const row = (/** @type {OwnKey} */ key) => ({
    key: key.id,
    cells: [
      [
        h("bdi", {}, nameOf(key)),
        key.current && [" ", h("span", { class: "good" }, t("thisBrowser"))],
        h("small", {}, describeServedBy(key.served_by)),
      ],
      [formatTime(key.created_at), h("small", {}, describeCreator(key.created_by))],
      // Revoking the only key would lock the user out for good.
      keys.length === 1
        ? h("small", {}, t("onlyKey"))
        : h(ConfirmButton, {
            label: t(key.current ? "revokeAndSignOut" : "revoke"),
            name: t("revokeOwnKey", { name: bidiIsolate(nameOf(key)) }),
            onConfirm: () => revoke(key),
          }),
    ],
  });
  return section(
    "keys",
    t("apiKeys"),
    list.error,
    h(Table, { name: "keys", titles: [t("keyLabel"), t("created"), ""], rows: keys.map(row) }),
    h(
      "form",
      { class: "fields", onSubmit: create },
      h("label", {}, t("keyNote"), h("input", { name: "label", maxLength: 64 })),
      h(ServedByInput, { value: servedBy, onChange: setServedBy }),
      h("button", { class: "primary", disabled: action.busy }, t("keyNew")),
    ),
    action.error,
    latest &&
      h(
        "div",
        { role: "status" },
        h(Copyable, { id: "new-key", label: t("keyShownOnce"), text: latest.key }),
      ),
  );
}

/** @param {Pick<OwnMachine, "connected" | "state" | "activity">} machine */
function renderStatus({ connected, state, activity }) {
  const absence = state === "paused" ? "paused" : "status_away";
  return [
    h("span", { class: connected ? "good" : "state" }, t(connected ? "online" : absence)),
    h("small", { lang: "en" }, activity),
  ];
}

/** @param {{ about: import("./about.js").About | null, lends: boolean, guest: boolean }} props */
function OwnMachines({ about, lends, guest }) {
  const action = useAction();
  const list = useFetch("v1/account/machines", POLL_MILLIS);
  /** @type {OwnMachine[]} */
  const machines = list.value?.data ?? [];
  const pathOf = (/** @type {string} */ id) => `v1/account/machines/${encodeURIComponent(id)}`;
  const renderClaim = (/** @type {string} */ id, /** @type {number} */ micros) => [
    h("small", {}, t("unclaimedCredits")),
    h(
      "button",
      {
        type: "button",
        disabled: action.busy,
        onClick: () =>
          action.run(() => sendJson("POST", `${pathOf(id)}/claim`, {}).then(list.reload)),
      },
      t("claimCredits", { credits: formatCredits(micros) }),
    ),
  ];
  return section(
    "machines",
    t("yourMachines"),
    list.error,
    list.value && machines.length === 0 && h("p", {}, t("noOwnMachines")),
    h(Table, {
      name: "own-machines",
      titles: [t("machine"), t("status"), t("since"), ""],
      rows: machines.map(({ id, name, joined_at, unclaimed_micros, ...status }) => ({
        key: id,
        cells: [
          [renderMachineName(name), unclaimed_micros > 0 && renderClaim(id, unclaimed_micros)],
          renderStatus(status),
          formatTime(joined_at),
          h(ConfirmButton, {
            label: t("removeMachine"),
            name: t("removeMachineNamed", { id: bidiIsolate(name) }),
            onConfirm: () => sendJson("DELETE", pathOf(id)).then(list.reload),
          }),
        ],
      })),
    }),
    action.error,
    machines.map(
      ({ id, name, history }) =>
        history &&
        h(MachineHistory, { key: id, name, history, open: machines.length <= MAX_OPEN_HISTORIES }),
    ),
    h(LendMachine, { about, permitted: lends, guest }),
  );
}

/** @param {{ about: import("./about.js").About | null }} props */
function DeleteAccount({ about }) {
  return section(
    "delete-account",
    t("deleteAccount"),
    h(
      "p",
      {},
      t("deleteAccountIntro"),
      about?.guest_idle_days ? ` ${t("guestExpiry", { days: about.guest_idle_days })}` : null,
    ),
    h(ConfirmButton, {
      label: t("deleteMyAccount"),
      name: t("deleteMyAccount"),
      warning: `${t("deleteAccountWarning")} ${t("deleteAccountChats")}`,
      onConfirm: async () => {
        await sendJson("DELETE", "v1/account");
        for (const chat of chats.all) {
          chats.remove(chat.id);
        }
        signOut();
      },
    }),
  );
}

/**
 * @param {{ about: import("./about.js").About | null,
 *     account: import("./governance.js").Account | null,
 *     membership: import("./membership.js").Membership | null, reloadAccount: () => void }} props
 */
export function AccountPage({ about, account, membership, reloadAccount }) {
  const [agentKeys, setAgentKeys] = useState(0);
  const guest = account?.role === "guest";
  return h(
    "main",
    { id: "content", class: "page", key: account?.account },
    h("h1", {}, t("accountTitle")),
    account?.account
      ? [
          h(AccountStatus, { account, membership, promptKey: "accountNeedsKey" }),
          h(RecoveryReminder, { membership, href: "#recovery" }),
          // A suspended account can read none of this.
          !account.suspension && [
            h(Usage, { limits: account.limits }),
            (hasMemberRole(account) || guest) && [
              h(Given, { account, onChanged: reloadAccount }),
              h(OwnMachines, { about, lends: account.lends, guest }),
              h(OwnKeys, {
                revision: JSON.stringify([membership?.member.device_details, agentKeys]),
              }),
              h(StorageWarning, {}),
              guest &&
                about &&
                h(GuestRecoveryCode, {
                  name: account.account,
                  baseUrl: about.base_url,
                  exists: account.has_recovery_code,
                  onCreated: reloadAccount,
                }),
              membership &&
                h(RecoveryCode, { membership, hasSignUpCode: account.has_recovery_code }),
              membership && h(Devices, { membership }),
            ],
            about &&
              h(Snippets, {
                about,
                guestsServe: account.guests_serve,
                onKeyCreated: () => setAgentKeys((count) => count + 1),
              }),
            account.invites && h(Invitations, { operator: account.role === "operator" }),
            guest && h(DeleteAccount, { about }),
          ],
          about?.terms && section("terms", t("terms"), h(Terms, { about })),
        ]
      : h(AccountRequired, { about, reason: "accountNeedsKey" }),
  );
}
