// Keeps text in the tab's session storage, which survives a reload of the page.

/**
 * Returns an empty text if there is no such item, or if the browser's settings forbid storage.
 * @param {string} name
 */
export function load(name) {
  try {
    return sessionStorage.getItem(name) ?? "";
  } catch {
    return "";
  }
}

/**
 * @param {string} name
 * @param {string} text
 */
export function save(name, text) {
  try {
    sessionStorage.setItem(name, text);
  } catch {
    // The storage is forbidden or full. The page still works, but a reload loses the item.
  }
}
