// The operators' tools against abuse: the lockdown, the notice, users' reports and address blocks.

import { sendJson, withReason } from "./api.js";
import { section } from "./controls.js";
import { formatNumber, formatTime, t } from "./i18n.js";
import { h } from "./lib.js";
import { REPORT_CATEGORIES } from "./message.js";
import { durationField, durationOptions, PeopleAction } from "./people-actions.js";
import { ConfirmButton, ReasonInput, useAction, useFetch } from "./requests.js";
import { LongTable } from "./tables.js";

/** @typedef {{ id: string, network: string | null, reason: string, expires_at: number }} Block */
/** @typedef {{ donor: string, guest: boolean, reports: number, reporters: number, categories: Record<string, number>, last_at: number,
 *     replays?: Record<string, number>,     state: "active" | "suspended" | "deleted", network: string | null }} DonorReports */

const POLL_MILLIS = 15_000;
const MAX_NOTICE_CHARS = 500;

function reloadAbout() {
  dispatchEvent(new Event("sahkar-policy-changed"));
}

function Lockdown() {
  const { value: lockdown, error, reload } = useFetch("v1/lockdown", POLL_MILLIS);
  const run = (/** @type {Promise<unknown>} */ request) => request.then(reload).then(reloadAbout);
  /** @param {string} reason @param {Record<string, string>} values */
  const start = (reason, { within }) => {
    const since = Number(within) > 0 ? Math.floor(Date.now() / 1000) - Number(within) : undefined;
    return run(sendJson("POST", "v1/lockdown", { reason, since }));
  };
  return section(
    "lockdown",
    t("lockdown"),
    h("p", {}, t("lockdownIntro")),
    error,
    lockdown?.active && [
      h(
        "p",
        { class: "caution", role: "status" },
        t("lockdownActive", { accounts: lockdown.accounts, machines: lockdown.machines }),
        " ",
        h("bdi", {}, t("entryReason", { reason: lockdown.reason })),
        " ",
        h("a", { href: "operate?people&state=locked_out" }, t("showAccounts")),
      ),
      h(ConfirmButton, {
        label: t("lockdownEnd"),
        name: t("lockdownEnd"),
        warning: t("lockdownEndWarning"),
        reason: "optional",
        onConfirm: (reason) => run(sendJson("DELETE", withReason("v1/lockdown", reason))),
      }),
    ],
    lockdown?.active === false &&
      h(ConfirmButton, {
        label: t("lockdownStart"),
        name: t("lockdownStart"),
        reason: "required",
        fields: durationField("within", t("lockdownWithin"), [
          durationOptions(),
          h("option", { value: 0 }, t("lockdownAll")),
        ]),
        onConfirm: start,
      }),
  );
}

/** @param {{ notice: string }} props */
function NoticeEditor({ notice }) {
  const action = useAction();
  const publish = (/** @type {any} */ event) => {
    event.preventDefault();
    const text = event.target.elements.text.value.trim();
    action.run(() => sendJson("POST", "v1/notice", { text }).then(reloadAbout));
  };
  const remove = () => action.run(() => sendJson("DELETE", "v1/notice").then(reloadAbout));
  return section(
    "notice",
    t("notice"),
    h(
      "form",
      { class: "fields", key: notice, onSubmit: publish },
      h(
        "label",
        {},
        t("noticeText"),
        h("input", {
          name: "text",
          dir: "auto",
          required: true,
          maxLength: MAX_NOTICE_CHARS,
          defaultValue: notice,
        }),
      ),
      h("button", { class: "primary", disabled: action.busy }, t("noticePublish")),
      notice &&
        h("button", { type: "button", disabled: action.busy, onClick: remove }, t("noticeRemove")),
    ),
    action.error,
  );
}

const FINDINGS = /** @type {const} */ (["failed_alone", "failed", "disputed"]);

/** @param {{ membersDecide: boolean }} props */
function Reports({ membersDecide }) {
  const list = useFetch("v1/reports", POLL_MILLIS);

  /** @type {DonorReports[]} */
  const donors = list.value?.data ?? [];

  const row = (
    /** @type {DonorReports} */ {
      donor,
      guest,
      reports,
      reporters,
      categories,
      replays = {},
      last_at,
      state,
      network,
    },
  ) => ({
    key: donor,
    cells: [
      [
        h("bdi", {}, donor),
        guest && [" ", h("span", { class: "state" }, t("roleName_guest"))],
        network &&
          h("small", {}, h("a", { href: `operate?people&network=${network}` }, t("sameNetwork"))),
      ],
      formatNumber(reporters),
      [
        formatNumber(reports),
        REPORT_CATEGORIES.filter((category) => categories[category] > 0).map((category) =>
          h(
            "small",
            {},
            t("settingValue", { name: t(`report_${category}`), value: categories[category] }),
          ),
        ),
      ],
      FINDINGS.filter((finding) => replays[finding] > 0).map((finding) =>
        h(
          "small",
          {},
          t("settingValue", { name: t(`replay_${finding}`), value: replays[finding] }),
        ),
      ),
      formatTime(last_at),
      state !== "active"
        ? h("span", { class: "bad" }, t(state))
        : guest &&
          h(
            "div",
            { class: "row-actions" },
            h(PeopleAction, {
              verb: "suspend",
              selection: { names: [donor] },
              guests: true,
              membersDecide,
              onDone: list.reload,
            }),
          ),
    ],
  });
  return section(
    "reports",
    t("reports"),
    h("p", {}, t("reportsIntro")),
    h("p", {}, t("replaysIntro")),
    list.error,
    list.value && donors.length === 0 && h("p", { class: "muted" }, t("reportsNone")),
    h(LongTable, {
      name: "reports",
      title: t("reports"),
      items: donors,
      words: ({ donor }) => [donor],
      findsPeople: true,
      titles: [t("donor"), t("reporters"), t("reports"), t("replays"), t("lastReport"), ""],
      row,
    }),
  );
}

function Blocks() {
  const list = useFetch("v1/blocks", POLL_MILLIS);
  const action = useAction();
  /** @type {Block[]} */
  const blocks = list.value?.data ?? [];
  const create = (/** @type {any} */ event) => {
    event.preventDefault();
    const form = event.target;
    const { network, seconds, reason } = form.elements;
    action.run(async () => {
      await sendJson("POST", "v1/blocks", {
        network: network.value.trim(),
        seconds: Number(seconds.value),
        reason: reason.value.trim(),
      });
      form.reset();
      list.reload();
    });
  };
  const row = (/** @type {Block} */ { id, network, reason, expires_at }) => ({
    key: id,
    cells: [
      [network ?? t("signupNetwork"), h("small", {}, id)],
      h("bdi", {}, reason),
      formatTime(expires_at),
      h(ConfirmButton, {
        label: t("unblock"),
        name: `${t("unblock")}: ${network ?? id}`,
        onConfirm: () =>
          sendJson("DELETE", `v1/blocks/${encodeURIComponent(id)}`).then(list.reload),
      }),
    ],
  });
  return section(
    "blocks",
    t("blocks"),
    h("p", {}, t("blocksIntro")),
    h(
      "form",
      { class: "fields", onSubmit: create },
      h(
        "label",
        {},
        t("blockNetwork"),
        h("input", {
          name: "network",
          required: true,
          placeholder: "203.0.113.0/24",
          spellcheck: false,
        }),
      ),
      durationField("seconds", t("blockDuration")),
      h(ReasonInput, { required: true }),
      h("button", { class: "primary", disabled: action.busy }, t("block")),
    ),
    list.error,
    action.error,
    h(LongTable, {
      name: "blocks",
      title: t("blocks"),
      items: blocks,
      words: ({ id, network, reason }) => [id, network, reason],
      titles: [t("blockNetwork"), t("blockReason"), t("expires"), ""],
      row,
    }),
  );
}

/** @param {{ about: import("./about.js").About, membersDecide: boolean }} props */
export function Moderation({ about, membersDecide }) {
  return [
    h(Lockdown, {}),
    h(NoticeEditor, { notice: about.notice ?? "" }),
    h(Reports, { membersDecide }),
    h(Blocks, {}),
  ];
}
