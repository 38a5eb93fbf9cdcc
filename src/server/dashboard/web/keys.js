// Shows the hottest and the biggest keys.

import { element, find, render } from "./dom.js";
import { bytes, count, instant, percent } from "./format.js";
import { code, muted, note, share, table } from "./widgets.js";

/** @import { BigKeys, HotKeys, KeyList, SampledKey } from "./types.js" */
/** @import { Column } from "./widgets.js" */

/** The server cuts a key's name off at this length. */
const KEY_NAME_BYTES_MAX = 250;

/**
 * A key's name is a button, which explain.js handles, unless that section is hidden.
 * @param {SampledKey} row
 */
function keyCell({ key, key_hash: hash }) {
  if (key === null) {
    return element("span", "key muted", `#${hash}`);
  }
  // The start of a key may be placed elsewhere than the whole key.
  if (key.replace(/\\x../g, "?").length >= KEY_NAME_BYTES_MAX) {
    return element("span", "key", `${key}…`);
  }
  if (find("#placement", HTMLElement).hidden) {
    return element("span", "key", key);
  }
  return Object.assign(element("button", "key", key), { type: "button", title: "Show where this key goes" });
}

/**
 * @template {SampledKey} Key
 * @param {string} selector
 * @param {KeyList<Key>} list
 * @param {string} emptyText
 * @param {Column<Key>[]} columns
 */
function showKeys(selector, list, emptyText, columns) {
  if (!list.enabled) {
    render(selector, note("Key sampling is off. To turn it on, add ", code("hot_keys: { sampling: 0.01 }"), " under ", code("kvferry:"),
      " and reload."));
  } else if (list.keys.length === 0) {
    render(selector, note(`${emptyText} kvferry samples ${percent(list.sampling)} of requests; to find more keys, raise `, code("sampling"), "."));
  } else {
    render(selector,
      table([{ title: "Key", classes: "text", cell: keyCell },
        { title: "Pool", classes: "text", cell: (row) => muted(row.pool) }, ...columns], list.keys),
      note(`From a sample of ${percent(list.sampling)} of requests.`),
      !list.expose_keys && note("Keys appear as hashes. To see their names, set ", code("expose_keys: true"), " under ", code("kvferry:"), "."));
  }
}

/** @param {HotKeys} list */
export function showHotKeys(list) {
  showKeys("#hot-keys", list, "No key is hot at the moment.", [
    { title: "Requests/s", classes: "number", cell: (row) => count(row.requests_per_second) },
    { title: "Share of pool", classes: "number detail", cell: (row) => share(row.share) },
  ]);
}

/** @param {BigKeys} list */
export function showBigKeys(list) {
  showKeys("#big-keys", list, "No big key has been seen recently.", [
    { title: "Command", classes: "detail", cell: (row) => row.command },
    { title: "Seen", classes: "detail", cell: (row) => muted(instant(row.seen_at)) },
    { title: "Size", classes: "number", cell: (row) => bytes(row.bytes) },
  ]);
}
