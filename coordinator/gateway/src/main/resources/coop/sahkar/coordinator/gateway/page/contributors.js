// The list of contributors, and the ledger of one account.

import { SearchField } from "./controls.js";
import { bidiIsolate, formatCredits, formatRoundedCredits, formatTime, t } from "./i18n.js";
import { h, useEffect, useState } from "./lib.js";
import { useFetch } from "./requests.js";
import { Pagination } from "./tables.js";

/**
 * @typedef {object} Balance
 * @property {string} account
 * @property {string | null} public_name
 * @property {number} balance_micros
 * @property {number} earned_micros
 * @property {number} spent_micros
 * @property {number | null} turns null if the totals are as of the ledger's time
 * @property {number} workers
 */

const PAGE_SIZE = 50;
const ANONYMOUS_ACCOUNT = "commons";

/** @param {string} account */
function displayName(account) {
  return account === ANONYMOUS_ACCOUNT
    ? t("anonymousAccount")
    : bidiIsolate(account.replace(/^worker\//, ""));
}

/** @param {{ at: number }} props */
function AsOf({ at }) {
  return h("p", { class: "muted" }, t("creditsAsOf", { when: formatTime(at) }));
}

/** @param {{ name: string }} props */
function AccountStatement({ name }) {
  const { value, error } = useFetch(`v1/ledger?${new URLSearchParams({ account: name })}`);
  /** @type {Balance | undefined} */
  const balance = value?.data[0];
  if (!balance) {
    return error || (value && h("p", {}, t("noAccount", { name: bidiIsolate(name) })));
  }
  return h(
    "div",
    { class: "card" },
    h("h3", {}, displayName(balance.account)),
    h(
      "dl",
      { class: "facts" },
      /** @type {const} */ ([
        ["earned", balance.earned_micros],
        ["spent", balance.spent_micros],
        ["balance", balance.balance_micros],
      ]).map(([textKey, micros]) =>
        h("div", { key: textKey }, h("dt", {}, t(textKey)), h("dd", {}, formatCredits(micros))),
      ),
    ),
    balance.turns === null && h(AsOf, { at: value.at }),
    value.postings.length > 0 &&
      h(
        "table",
        { class: "machines" },
        h("caption", {}, t("postings")),
        h(
          "thead",
          {},
          h(
            "tr",
            {},
            [t("when"), t("earned"), t("spent")].map((title) =>
              h("th", { scope: "col", key: title }, title),
            ),
          ),
        ),
        h(
          "tbody",
          {},
          value.postings
            .slice(-PAGE_SIZE)
            .reverse()
            .map((/** @type {any} */ posting, /** @type {number} */ index) =>
              h(
                "tr",
                { key: index },
                h("th", { scope: "row" }, formatTime(posting.at)),
                h("td", { "data-label": t("earned") }, formatCredits(posting.earned_micros)),
                h("td", { "data-label": t("spent") }, formatCredits(posting.spent_micros)),
              ),
            ),
        ),
      ),
  );
}

/** @param {{ account: import("./governance.js").Account | null }} props */
export function Contributors({ account }) {
  const [first, setFirst] = useState(0);
  const [name, setName] = useState("");
  const ownAccount = account?.account ?? "";
  const guest = account?.role === "guest";
  useEffect(() => setName(""), [ownAccount]);
  const [search, setSearch] = useState("");
  const query = new URLSearchParams({ search: search.trim() });
  const ledger = useFetch(`v1/ledger?givers=true&first=${first}&count=${PAGE_SIZE}&${query}`);
  /** @type {Balance[]} */
  const contributors = ledger.value?.data ?? [];
  return h(
    "section",
    { "aria-labelledby": "contributors" },
    h("h2", { id: "contributors" }, t("contributors")),
    h("p", {}, t("contributorsIntro")),
    ledger.error,
    (ledger.value?.total > PAGE_SIZE || search) &&
      h(SearchField, {
        label: t("searchIn", { title: t("contributors") }),
        value: search,
        onInput: (text) => {
          setSearch(text);
          setFirst(0);
        },
      }),
    ledger.value &&
      contributors.length === 0 &&
      h("p", { class: "muted" }, t(search ? "nothingFound" : "noContributors")),
    contributors.length > 0 &&
      h(
        "p",
        { class: "muted" },
        t(ownAccount && !guest ? "contributorsList" : "contributorsAnonymized"),
      ),
    h(
      "ul",
      { class: "contributors" },
      contributors.map((contributor) =>
        h(
          "li",
          { key: contributor.account },
          h("bdi", {}, contributor.public_name ?? displayName(contributor.account)),
          " ",
          h("small", {}, formatRoundedCredits(contributor.earned_micros)),
        ),
      ),
    ),
    contributors.some(({ turns }) => turns === null) && h(AsOf, { at: ledger.value.at }),
    ledger.value &&
      h(Pagination, { page: ledger.value, pageSize: PAGE_SIZE, onNavigate: setFirst }),
    ownAccount && [
      h("h2", {}, t("statement")),
      !guest &&
        h(
          "form",
          {
            class: "fields",
            onSubmit: (/** @type {any} */ event) => {
              event.preventDefault();
              setName(event.target.elements.account.value.trim());
            },
          },
          h(
            "label",
            {},
            t("account"),
            h("input", { name: "account", defaultValue: ownAccount, key: ownAccount }),
          ),
          h("button", {}, t("show")),
        ),
      h(AccountStatement, { name: name || ownAccount, key: name || ownAccount }),
    ],
  );
}
