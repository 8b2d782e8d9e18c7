// Notices when a visitor needs to sign in. The forms are in sign-in.js, which loads only then.

import { t } from "./i18n.js";
import { h, useEffect, useState } from "./lib.js";

/** Longer than the anchors of the account page. */
const LINK_FRAGMENT = /^#[\w-]{16}/;

/** @param {{ about: import("./about.js").About | null }} props */
export function SignInPrompt({ about }) {
  const [view, setView] = useState(
    /** @type {typeof import("./sign-in.js") | "failed" | null} */ (null),
  );
  useEffect(() => {
    const show = () => import("./sign-in.js").then(setView, () => setView("failed"));
    addEventListener("sahkar-key-required", show);
    return () => removeEventListener("sahkar-key-required", show);
  }, []);
  return view === "failed"
    ? h("p", { class: "key-prompt error", role: "alert" }, t("pageNotLoaded"))
    : view && h(view.SignInForm, { about, onClose: () => setView(null) });
}

/** Removes a device link's fragment from the address bar and the tab's history, and returns it. */
function takeFragment() {
  const fragment = location.hash;
  if (!location.pathname.endsWith("/account") || !LINK_FRAGMENT.test(fragment)) {
    return "";
  }
  history.replaceState(history.state, "", location.pathname);
  return fragment;
}

/** The fragment of the device link that this tab was opened with; empty if there is none. */
export function useDeviceLink() {
  const [fragment, setFragment] = useState(takeFragment);
  useEffect(() => {
    const read = () => {
      const taken = takeFragment();
      setFragment((last) => taken || last);
    };
    addEventListener("hashchange", read);
    return () => removeEventListener("hashchange", read);
  }, []);
  return { fragment, close: () => setFragment("") };
}
