// Lists the members, the operators and the candidates for admission.

import { SearchField, section } from "./controls.js";
import { formatTime, t } from "./i18n.js";
import { h, useState } from "./lib.js";
import { fold, Pagination } from "./tables.js";

/**
 * @typedef {Pick<import("./signing.js").Member, "name" | "votes" | "devices" | "replacement">
 *     & { operator: boolean }} ListedMember
 */

const PAGE_SIZE = 50;

/** @param {ListedMember} member */
function renderMember({ name, devices, replacement }) {
  const note = replacement
    ? t(replacement.needs_approval ? "memberAwaitsApproval" : "memberReplacing", {
        device: replacement.device,
        when: formatTime(replacement.effective_at),
      })
    : devices.length === 0 && t("memberUnsigned");
  return h("li", { key: name }, name, note && h("small", {}, ` (${note})`));
}

/** @param {{ group: "voters" | "operators" | "candidates", members: ListedMember[] }} props */
function Group({ group, members }) {
  const [first, setFirst] = useState(0);
  const total = members.length;

  const data = members.slice(first, first + PAGE_SIZE);
  return [
    h("h3", {}, t(`members_${group}`, { count: total })),
    h("ul", { id: group, class: "members" }, data.map(renderMember)),
    h(Pagination, { page: { total, first, data }, pageSize: PAGE_SIZE, onNavigate: setFirst }),
  ];
}

/** @typedef {{ name: string, application: import("./profile.js").Application }} Applicant */

/** @param {Applicant} applicant */
function renderApplicant({ name, application }) {
  return h("li", { key: name }, h("strong", {}, name), " ", h("bdi", {}, application.text));
}

/** @param {{ data: ListedMember[], applicants?: Applicant[] }} props */
export function Members({ data, applicants: allApplicants = [] }) {
  const [search, setSearch] = useState("");
  const matches = (/** @type {{ name: string }} */ { name }) => fold(name).includes(fold(search));
  const members = data.filter(matches);
  const applicants = allApplicants.filter(matches);
  return section(
    "members",
    t("members"),
    data.length + allApplicants.length > PAGE_SIZE &&
      h(SearchField, { label: t("search"), value: search, onInput: setSearch }),
    h(Group, { group: "voters", members: members.filter((member) => member.votes) }),
    h(Group, { group: "operators", members: members.filter((member) => member.operator) }),
    h(Group, { group: "candidates", members: members.filter((member) => !member.votes) }),
    applicants.length > 0 && [
      h("h3", {}, t("members_applicants")),
      h("ul", { id: "applicants" }, applicants.map(renderApplicant)),
    ],
  );
}
