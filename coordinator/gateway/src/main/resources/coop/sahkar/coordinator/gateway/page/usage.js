// What an account has used today, and for operators what everyone has.

import { Figures, section, Table } from "./controls.js";
import { formatNumber, t } from "./i18n.js";
import { h } from "./lib.js";
import { useFetch } from "./requests.js";

const POLL_MILLIS = 5_000;
const MAX_ACCOUNTS = 100;
const FIELDS = /** @type {const} */ ([
  "tokens_today",
  "tokens_this_minute",
  "requests_this_minute",
  "sessions",
]);

export function Usage() {
  const usage = useFetch("v1/usage", POLL_MILLIS);
  const used = usage.value?.data[0] ?? {};
  return section(
    "usage",
    t("usage"),
    usage.error,
    h(Figures, {
      figures: FIELDS.map((field) => [
        t(`usage_${field}`),
        usage.value ? formatNumber(used[field] ?? 0) : "…",
      ]),
    }),
  );
}

/** Lists the accounts that have used most. */
export function UsageByPerson() {
  const usage = useFetch("v1/usage?all=true", POLL_MILLIS);
  /** @type {({ account: string } & Record<(typeof FIELDS)[number], number>)[]} */
  const accounts = [...(usage.value?.data ?? [])];
  accounts.sort((one, other) => other.tokens_today - one.tokens_today);
  return section(
    "usage",
    t("usage"),
    usage.error,
    usage.value && accounts.length === 0 && h("p", {}, t("noUsage")),
    h(Table, {
      name: "usage",
      titles: [t("account"), ...FIELDS.map((field) => t(`usage_${field}`))],
      rows: accounts.slice(0, MAX_ACCOUNTS).map((used) => ({
        key: used.account,
        cells: [h("bdi", {}, used.account), ...FIELDS.map((field) => formatNumber(used[field]))],
      })),
    }),
  );
}
