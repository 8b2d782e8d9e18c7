// The signed-in member's devices, and the warning about a pending key replacement.

import { sendJson } from "./api.js";
import { formatTime, t } from "./i18n.js";
import { h, useEffect, useState } from "./lib.js";
import { useAction, useFetch } from "./requests.js";
import { CAN_SIGN, findDeviceKey, MEMBER_PATH, submitStatement } from "./signing.js";

/**
 * @typedef {object} Membership
 * @property {import("./signing.js").Member} member
 * @property {import("./signing.js").DeviceKey | null} key this browser's key
 * @property {boolean} signs whether that key is registered
 * @property {() => void} reload
 */

/** The name of the coordinator's own API key, which has no account. */
const HOST_OPERATOR = "operator-of-the-host";

/** Each list has the more specific names first, since user agents imitate each other. */
const BROWSERS = {
  Edge: /Edg/,
  Opera: /OPR/,
  Firefox: /Firefox|FxiOS/,
  Chrome: /Chrom|CriOS/,
  Safari: /Safari/,
};
const SYSTEMS = {
  Android: /Android/,
  iPhone: /iPhone/,
  iPad: /iPad/,
  ChromeOS: /CrOS/,
  Windows: /Windows/,
  Mac: /Mac/,
  Linux: /Linux/,
};

function browserName() {
  const match = (/** @type {Record<string, RegExp>} */ names) =>
    Object.keys(names).find((name) => names[name]?.test(navigator.userAgent));
  return [match(BROWSERS) ?? "Browser", match(SYSTEMS)].filter(Boolean).join(", ");
}

/**
 * Tells the pool this browser's name and API key, unless it knows both.
 * @param {Membership} membership
 */
function nameThisDevice({ member, key, signs, reload }) {
  if (
    !signs ||
    !key ||
    !member.device_details ||
    !member.own_key ||
    key.id === member.recovery_code
  ) {
    return;
  }
  const details = member.device_details[key.id];
  if (!details?.name || !details.has_this_key) {
    sendJson("POST", `${MEMBER_PATH}/${key.id}`, { name: details?.name || browserName() }).then(
      reload,
      () => {}, // The next page load tries again.
    );
  }
}

/**
 * Whether the account is a member or a candidate for admission.
 * @param {import("./governance.js").Account | null} account
 */
export function hasMemberRole(account) {
  return (
    account?.role === "member" ||
    (account?.role === "operator" && account.account !== HOST_OPERATOR)
  );
}

/**
 * @param {import("./governance.js").Account | null} account
 * @param {number} pollMillis
 * @returns {Membership | null} null while loading, and for other roles
 */
export function useMembership(account, pollMillis) {
  const { value: member, reload } = useFetch(hasMemberRole(account) ? MEMBER_PATH : "", pollMillis);
  const [membership, setMembership] = useState(/** @type {Membership | null} */ (null));
  useEffect(() => {
    let active = true;
    if (member) {
      findDeviceKey(member).then((key) => {
        if (active) {
          const signs = CAN_SIGN && member.devices.includes(key?.id);
          setMembership({ member, key, signs, reload });
        }
      });
    }
    return () => {
      active = false;
    };
  }, [member]);
  useEffect(() => {
    if (membership) {
      nameThisDevice(membership);
    }
  }, [
    membership?.signs,
    membership?.key?.id,
    membership?.member.device_details?.[membership.key?.id ?? ""]?.has_this_key,
  ]);
  return member && membership?.member.name === account?.account ? membership : null;
}

/** Shown on every page: an unnoticed replacement takes the member's vote. @param {{ membership: Membership }} props */
export function ReplacementWarning({ membership }) {
  const { member, key, signs, reload } = membership;
  const action = useAction();
  if (!member.replacement) {
    return null;
  }
  const { device, effective_at, needs_approval } = member.replacement;
  const values = { device, when: formatTime(effective_at) };
  const here = device === key?.id;
  const scheduled = here ? "replacementHere" : "replacementElsewhere";
  const awaiting = here ? "replacementAwaitsHere" : "replacementAwaitsElsewhere";
  const cancel = () => action.run(() => submitStatement("cancel-replacement").then(reload));
  return h(
    "div",
    { class: "error replacement-warning", role: "alert" },
    h("p", {}, h("strong", {}, t(needs_approval ? awaiting : scheduled, values))),
    signs
      ? h(
          "button",
          { type: "button", class: "danger", disabled: action.busy, onClick: cancel },
          t("replacementCancel"),
        )
      : h(
          "p",
          {},
          t(member.devices.length > 0 ? "replacementHowToCancel" : "replacementRegisterToCancel"),
        ),
    action.error,
  );
}
