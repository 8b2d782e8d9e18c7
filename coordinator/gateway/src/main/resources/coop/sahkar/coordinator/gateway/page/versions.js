// The versions of a message. A chat's `messages` are the ones on the screen. Editing a question or
// asking again moves that message and all later ones into a branch, which the new message holds.

/** @typedef {import("./chats.js").Message} Message */

/**
 * All continuations of a chat from a message on, oldest first.
 * @param {Message[]} messages
 * @param {number} index
 * @returns {Message[][]}
 */
function branchesAt(messages, index) {
  const { branches = [], version = 0, retry: _, ...first } = messages[index];
  const shown = [first, ...messages.slice(index + 1)];
  return [...branches.slice(0, version), shown, ...branches.slice(version)];
}

/**
 * @param {Message[]} earlier
 * @param {Message[][]} all
 * @param {number} version the one to show
 * @returns {Message[]}
 */
function show(earlier, all, version) {
  const [first, ...rest] = all[version];
  const branches = all.filter((_, other) => other !== version);
  return [...earlier, { ...first, ...(branches.length > 0 && { branches, version }) }, ...rest];
}

/** False for a response that ended before its first word. @param {Message[]} branch */
function hasContent(branch) {
  return branch.length > 1 || Boolean(branch[0].text || branch[0].thought || branch[0].images);
}

/** @param {Message} message */
export function countVersions(message) {
  return 1 + (message.branches?.length ?? 0);
}

/** @param {Message[]} messages @param {number} index @param {number} version */
export function selectVersion(messages, index, version) {
  return show(messages.slice(0, index), branchesAt(messages, index), version);
}

/** Shows a new version, and drops empty ones. @param {Message[]} messages @param {number} index @param {Message} message */
export function addVersion(messages, index, message) {
  const kept = branchesAt(messages, index).filter(hasContent);
  return show(messages.slice(0, index), [...kept, [message]], kept.length);
}

/**
 * If the last response failed before its first word, returns to an earlier version, with the error.
 * @param {Message[]} messages
 * @param {number} version the one that was shown before
 */
export function revertFailedVersion(messages, version) {
  const index = messages.length - 1;
  const { branches, ended, problem, code, retryAt } = messages[index];
  if (!branches || hasContent([messages[index]]) || (ended !== "failed" && ended !== "broken")) {
    return messages;
  }
  const reverted = show(messages.slice(0, index), branches, Math.min(version, branches.length - 1));
  reverted[index].retry = { ended, problem, code, retryAt };
  return reverted;
}

/** @param {Message[]} messages @param {(message: Message) => boolean} test @returns {boolean} */
export function someInAnyVersion(messages, test) {
  return messages.some(
    (message) => test(message) || message.branches?.some((one) => someInAnyVersion(one, test)),
  );
}
