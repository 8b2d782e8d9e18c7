// The signed-in member's devices, and the warning about a pending key replacement.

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
