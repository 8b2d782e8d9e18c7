// Keeps one person's chats from the next person who uses this browser.

import { getApiKey } from "./api.js";
import { activeRequests, chats } from "./chats.js";
import { clearDraft } from "./composer.js";
import { useEffect, useState } from "./lib.js";
import { loadSetting, saveSetting } from "./settings.js";

/** The id of the last account that signed in. With it, chats are shown while the pool is offline. */
const ACCOUNT_SETTING = "sahkar.account";

export const WARNING_READ_SETTING = "sahkar.warning_read";

export function rememberedOwner() {
  return getApiKey() ? loadSetting(ACCOUNT_SETTING) : "";
}

/**
 * Shows the chats of the account that is signed in.
 * @param {import("./governance.js").Account | null | undefined} account
 * @returns {number} how many owners have left this tab; the chat page starts afresh after each
 */
export function useChatOwner(account) {
  const [departures, setDepartures] = useState(0);
  const follow = (/** @type {string} */ owner) => {
    saveSetting(ACCOUNT_SETTING, owner);
    if (chats.owner && chats.owner !== owner) {
      for (const { controller } of activeRequests.values()) {
        controller.abort();
      }
      clearDraft();
      saveSetting(WARNING_READ_SETTING, "");
      setDepartures((count) => count + 1);
    }
    chats.setOwner(owner);
  };
  useEffect(() => {
    const onKeySet = () => getApiKey() || follow("");
    addEventListener("sahkar-key-set", onKeySet);
    return () => removeEventListener("sahkar-key-set", onKeySet);
  }, []);
  useEffect(() => {
    if (account?.id) {
      follow(account.id);
    }
  }, [account]);
  return departures;
}
