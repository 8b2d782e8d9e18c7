// The operator page. Everything on it requires an operator's API key.

import { AtAGlance } from "./about.js";
import { apiFetch, sendJson, withReason } from "./api.js";
import { Checklist, OpenPool } from "./checklist.js";
import { Copyable, download, section } from "./controls.js";
import { Findings } from "./findings.js";
import { AccountStatus } from "./governance.js";
import { t } from "./i18n.js";
import { Invitations } from "./invitations.js";
import { Keys } from "./keys.js";
import { h, useRef, useState } from "./lib.js";
import { Machines } from "./machines.js";
import { Models } from "./models.js";
import { Moderation } from "./moderation.js";
import { People } from "./people.js";
import { isAboutSetting, PolicyForm } from "./policy.js";

import { ConfirmButton, useAction, useFetch } from "./requests.js";
import { Tabs, useSection } from "./tabs.js";
import { UsageByPerson } from "./usage.js";

const SECTIONS = /** @type {const} */ ([
  "overview",
  "people",
  "moderation",
  "models",
  "flex",
  "machines",
  "settings",
  "backup",
]);

const POLICY_POLL_MILLIS = 30_000;

/**
 * @param {{ about: boolean, policy: ReturnType<typeof useFetch> }} props whether to edit the pool's
 *     description or all other settings
 */
function PolicyEditor({ about, policy }) {
  const action = useAction();
  const settings = policy.value?.settings;
  return section(
    about ? "about" : "limits",
    t(about ? "aboutTitle" : "limits"),
    policy.error,
    settings?.["votes.members_decide"] === "on" && h("p", {}, t("membersDecide")),
    settings?.["votes.members_decide"] === "off" &&
      h(PolicyForm, {
        settings: Object.fromEntries(
          Object.entries(settings).filter(([name]) => isAboutSetting(name) === about),
        ),
        submitLabel: "applyRules",
        busy: action.busy,
        requireReason: false,
        onSave: (changed, reason) =>
          action.run(async () => {
            const expected = Object.fromEntries(
              Object.keys(changed).map((name) => [name, settings[name]]),
            );
            await sendJson("POST", withReason("v1/policy/settings", reason), {
              settings: changed,
              expected,
            });
            policy.reload();
            dispatchEvent(new Event("sahkar-policy-changed"));
          }),
      }),
    action.error,
  );
}

/** @param {{ pool: import("./pool.js").Pool, membersDecide: boolean }} props */
function Workers({ pool, membersDecide }) {
  const [completedActions, setCompletedActions] = useState(0);
  const renderAction = (/** @type {import("./machines.js").Machine} */ machine) => {
    const machineName = machine.name;
    const path = `v1/workers/${encodeURIComponent(machine.machine)}`;
    const handlerFor =
      (/** @type {(reason: string) => Promise<unknown>} */ request) =>
      (/** @type {string} */ reason) =>
        request(reason).then(() => setCompletedActions((count) => count + 1));
    if (machine.doing === "suspended") {
      const query = new URLSearchParams({ search: machine.machine });
      return h("a", { href: `operate?people&${query}` }, t("showAccount"));
    }
    if (machine.excluded_with) {
      return null;
    }
    if (machine.doing === "excluded") {
      return h(ConfirmButton, {
        key: "readmit",
        label: t("readmit"),
        name: `${t("readmit")}: ${machineName}`,
        reason: membersDecide ? "required" : "optional",
        onConfirm: handlerFor((reason) =>
          sendJson("DELETE", withReason(`${path}/exclusion`, reason)),
        ),
      });
    }
    return machine.doing === "away"
      ? h(ConfirmButton, {
          label: t("forget"),
          name: t("forgetNamed", { who: machineName }),
          reason: "optional",
          onConfirm: handlerFor((reason) => sendJson("DELETE", withReason(path, reason))),
        })
      : h(ConfirmButton, {
          label: t("exclude"),
          name: t("excludeNamed", { who: machineName }),
          reason: "required",
          onConfirm: handlerFor((reason) => sendJson("POST", `${path}/exclusion`, { reason })),
        });
  };
  return h(Machines, { pool, revision: completedActions, renderActions: renderAction });
}

function Backup() {
  const action = useAction();
  const save = () =>
    action.run(async () => {
      const file = await (await apiFetch("v1/backup")).blob();
      download(`sahkar-${new Date().toISOString().slice(0, 10)}.backup`, file);
    });
  return h(
    "section",
    { "aria-labelledby": "backup" },
    h("h2", { id: "backup" }, t("backup")),
    h("p", {}, t("backupIntro")),
    h("button", { type: "button", disabled: action.busy, onClick: save }, t("backupDownload")),
    action.error,
    h("p", { class: "muted" }, t("backupDaily")),
  );
}

/** @param {{ about: import("./about.js").About, pool: import("./pool.js").Pool }} props */
function Sections({ about, pool }) {
  const [selected, select] = useSection(SECTIONS);
  const policy = useFetch(
    "v1/policy/settings",
    POLICY_POLL_MILLIS,
    [selected, about.open_signup].join(),
  );
  // A large pool's keys are megabytes, so they load on the first visit of their section.
  const visitedPeople = useRef(false);
  visitedPeople.current ||= selected === "people";
  const [peopleChanges, setPeopleChanges] = useState(0);
  const onChanged = () => setPeopleChanges((count) => count + 1);
  const membersDecide = policy.value?.settings["votes.members_decide"] === "on";
  const atOnce = policy.value?.settings["pool.withdrawal_notice_seconds"] === "0";
  const content = {
    overview: [
      h(Checklist, { pool, revision: selected }),
      h(AtAGlance, { pool }),
      h(Findings, { pool, membersDecide }),
    ],
    people: visitedPeople.current && [
      selected === "people" &&
        h(People, { settings: policy.value?.settings ?? {}, membersDecide, onChanged }),
      h(Invitations, { operator: true }),
      h(UsageByPerson, {}),
      h(Keys, { membersDecide, revision: peopleChanges }),
    ],
    moderation: selected === "moderation" && h(Moderation, { about, membersDecide }),
    models: h(Models, { models: pool.models, membersDecide, atOnce }),
    machines: h(Workers, { pool, membersDecide }),
    settings: [
      h(PolicyEditor, { about: true, policy }),
      h(OpenPool, { about, pool, membersDecide }),
      h(PolicyEditor, { about: false, policy }),
    ],
    backup: h(Backup, {}),
  };
  return h(Tabs, { page: "operate", selected, onSelect: select, content });
}

/**
 * @param {{ about: import("./about.js").About | null,
 *     account: import("./governance.js").Account | null,
 *     membership: import("./membership.js").Membership | null,
 *     pool: import("./pool.js").Pool | null }} props
 */
export function OperatePage({ about, account, membership, pool }) {
  const isOperator = account?.role === "operator";
  return h(
    "main",
    { id: "content", class: "page" },
    h("h1", {}, t("operateTitle")),
    !isOperator && [
      h("p", {}, t("operateKey")),
      h(Copyable, { text: "sahkar keys create --account NAME --role operator" }),
    ],
    h(AccountStatus, { account, membership, promptKey: "keyToOperate" }),
    isOperator && about && pool && h(Sections, { about, pool }),
  );
}
