// What an account has used today, and for operators what everyone has.

import { Figures, section } from "./controls.js";
import { formatNumber, t } from "./i18n.js";
import { h } from "./lib.js";
import { useFetch } from "./requests.js";
import { LongTable } from "./tables.js";

const POLL_MILLIS = 5_000;

const FIELDS = /** @type {const} */ ([
  "tokens_today",
  "tokens_this_minute",
  "requests_this_minute",
  "sessions",
]);

/** The limit that applies to each field. */
const LIMITS = {
  tokens_today: "tokens_per_day",
  tokens_this_minute: "tokens_per_minute",
  requests_this_minute: "requests_per_minute",
  sessions: "concurrent_sessions",
};

/** @param {{ limits?: Record<string, number | null> }} props a limit is null if there is none */
export function Usage({ limits }) {
  const usage = useFetch("v1/usage", POLL_MILLIS);
  const used = usage.value?.data[0] ?? {};
  return section(
    "usage",
    t("usage"),
    usage.error,
    h(Figures, {
      figures: FIELDS.map((field) => {
        const name = t(`usage_${field}`);
        const limit = limits?.[LIMITS[field]];
        return [
          limit ? t("usageLimit", { name, limit }) : name,
          usage.value ? formatNumber(used[field] ?? 0) : "…",
        ];
      }),
    }),
  );
}

/** Lists the accounts, those that have used most first. */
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
    h(LongTable, {
      name: "usage",
      title: t("usage"),
      items: accounts,
      words: (used) => [used.account],
      findsPeople: true,
      titles: [t("account"), ...FIELDS.map((field) => t(`usage_${field}`))],
      row: (used) => ({
        key: used.account,
        cells: [h("bdi", {}, used.account), ...FIELDS.map((field) => formatNumber(used[field]))],
      }),
    }),
  );
}
