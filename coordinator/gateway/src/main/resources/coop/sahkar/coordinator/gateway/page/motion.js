// The form for proposals about models, members, operators and operators' actions.

import { WhatFits } from "./capacity.js";
import { t } from "./i18n.js";
import { h, useRef, useState } from "./lib.js";
import { MAX_REASON_CHARS, useAction, useFetch } from "./requests.js";

/** @typedef {import("./members.js").ListedMember} ListedMember */

/** The label of the subject for each kind of proposal. */
const SUBJECT_LABELS = /** @type {const} */ ({
  admit: "subjectAccounts",
  expel: "account",
  appoint: "account",
  recall: "account",
  publish: "subjectModelReference",
  replace: "subjectModelReference",
  withdraw: "model",
  overturn: "subjectEntry",
  approve_key: "subjectDevice",
});

/** @typedef {keyof typeof SUBJECT_LABELS} Kind */

/** @type {Partial<Record<Kind, (member: ListedMember) => boolean>>} */
const ELIGIBLE = {
  admit: (member) => !member.votes,
  expel: (member) => member.votes,
  appoint: (member) => member.votes && !member.operator,
  recall: (member) => member.operator,
  approve_key: (member) => member.replacement?.needs_approval === true,
};

const MAX_SUBJECT_CHARS = 1024;

/** @param {{ members: ListedMember[], propose: (body: object) => Promise<void> }} props */
export function MotionForm({ members, propose }) {
  const [kind, setKind] = useState(/** @type {Kind} */ ("admit"));
  const action = useAction();
  /** @type {{ id: string }[]} */
  const models = useFetch(kind === "withdraw" ? "v1/models" : "").value?.data ?? [];
  const subjectOf = (/** @type {ListedMember} */ { name, replacement }) =>
    kind === "approve_key" ? `${name}:${replacement?.device}` : name;
  const suggestions =
    kind === "withdraw"
      ? models.map((model) => model.id)
      : members.filter((member) => ELIGIBLE[kind]?.(member)).map(subjectOf);
  const subjectInput = useRef(/** @type {HTMLInputElement | null} */ (null));
  const submit = (/** @type {any} */ event) => {
    event.preventDefault();
    const { subject, why } = event.target.elements;
    action.run(async () => {
      await propose({ kind, subject: subject.value, why: why.value.trim() });
      subject.value = "";
      why.value = "";
    });
  };
  const kinds = /** @type {Kind[]} */ (Object.keys(SUBJECT_LABELS));
  return [
    h(
      "form",
      { class: "fields motion", onSubmit: submit },
      h(
        "label",
        {},
        t("motionKind"),
        h(
          "select",
          { value: kind, onChange: (/** @type {any} */ event) => setKind(event.target.value) },
          kinds.map((value) => h("option", { value, key: value }, t(`kind_${value}`))),
        ),
      ),
      h(
        "label",
        {},
        t(SUBJECT_LABELS[kind]),
        h("input", {
          ref: subjectInput,
          name: "subject",
          list: "subjects",
          required: true,
          maxLength: MAX_SUBJECT_CHARS,
          autocomplete: "off",
          autocapitalize: "none",
          spellcheck: false,
        }),
      ),
      h(
        "datalist",
        { id: "subjects" },
        suggestions.map((value) => h("option", { value, key: value })),
      ),
      h(
        "label",
        {},
        t("reason"),
        h("input", { name: "why", required: true, maxLength: MAX_REASON_CHARS }),
      ),
      h("button", { class: "primary", disabled: action.busy }, t("motionSubmit")),
    ),
    action.error,
    h("p", { class: "muted" }, t("motionPolicyHint")),
    kind === "publish" &&
      h(WhatFits, {
        onChoose: (reference) => {
          if (subjectInput.current) {
            subjectInput.current.value = reference;
            subjectInput.current.focus();
          }
        },
      }),
  ];
}
