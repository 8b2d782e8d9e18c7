// Registers, lists, removes and replaces the devices that sign a member's ballots.

import { sendJson, setApiKey, signOut } from "./api.js";
import { Copyable, section, Table } from "./controls.js";
import { formatTime, t } from "./i18n.js";
import { h, useState } from "./lib.js";
import { encodeQr, QrCode } from "./qr.js";
import { registerSeed } from "./recovery.js";
import { ConfirmButton, LocalError, useAction } from "./requests.js";
import {
  base64url,
  CAN_SIGN,
  createDeviceKey,
  currentSigner,
  findDeviceKey,
  MEMBER_PATH,
  recoverApiKey,
  submitStatement,
} from "./signing.js";

/** @typedef {import("./membership.js").Membership} Membership */

const DEVICE_CODE = /^MFkw[\w-]{118}$/;

/** @param {{ membership: Membership }} props */
function DeviceLink({ membership }) {
  const { member, reload } = membership;
  const action = useAction();
  const [created, setCreated] = useState(/** @type {{ id: string, url: string } | null} */ (null));
  const create = () =>
    action
      .run(async () => {
        const { seed, id, baseUrl, pin } = await registerSeed("link");
        setCreated({ id, url: `${baseUrl}/account#${base64url(seed)}${pin && `.${pin}`}` });
      })
      .then(reload);
  const { link } = member;
  const rows = created && encodeQr(created.url);
  return [
    h(
      "p",
      {},
      h(
        "button",
        { type: "button", class: "primary", disabled: action.busy, onClick: create },
        t("linkCreate"),
      ),
    ),
    action.error,
    link?.valid &&
      link.device === created?.id &&
      h(
        "div",
        { class: "card new-invitation", role: "status" },
        h(
          "div",
          {},
          h("p", {}, t("linkCreated", { when: formatTime(link.expires_at) })),
          h(Copyable, { id: "device-link", label: t("deviceLink"), text: created.url }),
        ),
        rows && h(QrCode, { rows }),
      ),
  ];
}

function promptForCode() {
  dispatchEvent(new Event("sahkar-key-required"));
}

/** Says what holds a key, if that is known. @param {Membership} membership @param {string} id */
function describeDevice({ member, key }, id) {
  if (id === member.link?.device) {
    return t(member.link.valid ? "deviceLink" : "linkEnded");
  }
  return id === member.recovery_code ? t("recoveryCode") : id === key?.id && t("thisBrowser");
}

/** @param {{ onAdded: () => void }} props */
function AddDeviceForm({ onAdded }) {
  const action = useAction();
  const add = (/** @type {any} */ event) => {
    event.preventDefault();
    const form = event.target;
    const code = form.elements.code.value.replace(/\s/g, "");
    action.run(async () => {
      if (!DEVICE_CODE.test(code)) {
        throw new LocalError("deviceCodeInvalid");
      }
      await submitStatement(`add-device ${code}`);
      form.reset();
      onAdded();
    });
  };
  return [
    h(
      "form",
      { class: "fields", onSubmit: add },
      h(
        "label",
        {},
        t("deviceCodeOfNew"),
        h("input", { name: "code", required: true, autocomplete: "off", spellcheck: false }),
      ),
      h("button", { disabled: action.busy }, t("deviceAdd")),
    ),
    action.error,
    h("p", { class: "muted" }, t("deviceAddHint")),
  ];
}

/** The ways to register this browser. @param {{ membership: Membership }} props */
function RegisterBrowser({ membership }) {
  const { member, key, reload } = membership;
  const action = useAction();
  const ensureKey = async () => (await findDeviceKey(member)) ?? createDeviceKey(member.name);
  const register = async (/** @type {boolean} */ replace) => {
    await sendJson("POST", MEMBER_PATH, { public_key: (await ensureKey()).code, replace });
    reload();
    if (replace) {
      scrollTo({ top: 0 }); // to the warning
    }
  };
  const button = (/** @type {string} */ label, /** @type {() => void} */ onClick) =>
    h("button", { type: "button", class: "primary", disabled: action.busy, onClick }, label);
  if (member.devices.length === 0 && member.own_key) {
    return [
      h("p", {}, t("noSigningKey")),
      button(t("deviceRegister"), () => action.run(() => register(false))),
      action.error,
    ];
  }
  return [
    member.devices.length === 0
      ? h("p", {}, t("issuedKeyNote"))
      : key
        ? [
            h("p", {}, t("deviceCodeHint")),
            h(Copyable, {
              id: "device-code",
              label: t("deviceCode", { id: key.id }),
              text: key.code,
            }),
          ]
        : h(
            "p",
            {},
            button(t("deviceShowCode"), () => action.run(() => ensureKey().then(reload))),
          ),
    (!key || member.replacement?.device !== key.id) &&
      h(
        "p",
        {},
        t("replacementIntro"),
        " ",
        h(ConfirmButton, {
          label: t("replacementStart"),
          name: t("replacementStart"),
          warning: t("replacementConfirm"),
          onConfirm: () => register(true),
        }),
      ),
    action.error,
  ];
}

/** @param {{ membership: Membership }} props */
export function Devices({ membership }) {
  const { member, key, signs, reload } = membership;
  const remove = async (/** @type {string} */ id) => {
    const signsOutHere = member.device_details?.[id]?.has_this_key;
    if (signsOutHere && id !== key?.id) {
      // Both devices use one API key, so this one needs a new one.
      const signer = await currentSigner();
      setApiKey(await recoverApiKey(signer.member, signer.key));
    }
    await submitStatement(`remove-device ${id}`);
    if (signsOutHere && id === key?.id) {
      signOut();
    } else {
      reload();
    }
  };
  const row = (/** @type {string} */ id) => {
    const details = member.device_details?.[id];
    const isDevice = id !== member.recovery_code && id !== member.link?.device;
    return {
      key: id,
      cells: [
        [
          isDevice && [h("bdi", {}, details?.name || t("deviceUnnamed")), " "],
          h("span", { class: id === key?.id ? "good" : undefined }, describeDevice(membership, id)),
          h("small", {}, h("code", {}, id)),
        ],
        details?.added_at ? formatTime(details.added_at) : "–",
        signs &&
          member.devices.length > 1 &&
          h(ConfirmButton, {
            label: t(details?.api_keys ? "deviceRemove" : "removeMachine"),
            name: t("deviceRemoveNamed", { id: details?.name ? `${details.name} (${id})` : id }),
            warning: isDevice && !details?.api_keys ? t("deviceKeyUnknown") : undefined,
            onConfirm: () => remove(id),
          }),
      ],
    };
  };
  return section(
    "devices",
    t("devices"),
    h("p", {}, t("devicesIntro")),
    h(Table, {
      name: "devices",
      titles: [t("device"), t("since"), ""],
      rows: member.devices.map(row),
    }),
    signs && member.link !== undefined && h(DeviceLink, { membership }),
    signs &&
      h(
        "details",
        { open: member.link === undefined || undefined },
        h("summary", {}, t("deviceByCode")),
        h(AddDeviceForm, { onAdded: reload }),
      ),
    !signs &&
      CAN_SIGN &&
      member.link !== undefined &&
      member.devices.length > 0 && [
        h("p", {}, t("linkHint")),
        member.recovery_code &&
          h("p", {}, h("button", { type: "button", onClick: promptForCode }, t("recoveryUse"))),
      ],
    !signs && (CAN_SIGN ? h(RegisterBrowser, { membership }) : h("p", {}, t("signingUnavailable"))),
  );
}
