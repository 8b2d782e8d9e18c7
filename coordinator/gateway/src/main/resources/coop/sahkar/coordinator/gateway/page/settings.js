// Small values that this browser remembers for all its tabs.

/** Values that could not be stored. They last until the page is closed. @type {Map<string, string>} */
const unsaved = new Map();

/** @param {string} name @returns {string} empty if it is not set */
export function loadSetting(name) {
  try {
    return unsaved.get(name) ?? localStorage.getItem(name) ?? "";
  } catch {
    return "";
  }
}

/** @param {string} name @param {string} value */
export function saveSetting(name, value) {
  try {
    localStorage.setItem(name, value);
    unsaved.delete(name);
  } catch {
    unsaved.set(name, value);
  }
}

/** False if closing the page loses the setting. @param {string} name */
export function isStored(name) {
  return !unsaved.has(name);
}
