// Shows the hottest and the biggest keys.

import { element, find, render } from "./dom.js";
import { NO_VALUE, bytes, count, instant, percent } from "./format.js";
import { code, groupedTable, muted, note, share } from "./widgets.js";

/** @import { Child } from "./dom.js" */
/** @import { BigKeys, HotKeys, KeyList, SampledKey } from "./types.js" */
/** @import { Column } from "./widgets.js" */

/** The server cuts a key's name off at this length. */
const KEY_NAME_BYTES_MAX = 250;
/** The pools share about this many rows, but each gets the minimum. */
const KEY_ROWS = 10;
const POOL_ROWS_MIN = 3;
/** Fewer samples of a key say little about its rate. The server has the same minimum for hot_threshold. */
const RATE_SAMPLES_MIN = 10;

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
 * Gives each pool rows of its own, so that a busy pool cannot push out the keys of a quiet one.
 * @template {SampledKey} Key
 * @param {Key[]} keys Those of each pool are in falling order.
 */
function poolGroups(keys) {
  const pools = [...new Set(keys.map(({ pool }) => pool))];
  const rowsMax = Math.max(POOL_ROWS_MIN, Math.floor(KEY_ROWS / pools.length));
  return pools.map((pool) => ({ heading: [pool], rows: keys.filter((key) => key.pool === pool).slice(0, rowsMax) }));
}

/**
 * @template {SampledKey} Key
 * @param {string} selector
 * @param {KeyList<Key>} list
 * @param {string} emptyText
 * @param {Column<Key>[]} columns
 * @param {Child[]} remarks
 */
function showKeys(selector, list, emptyText, columns, ...remarks) {
  if (!list.enabled) {
    render(selector, note("Key sampling is off. To turn it on, add ", code("hot_keys: { sampling: 0.01 }"), " under ", code("kvferry:"),
      " and reload."));
  } else if (list.keys.length === 0) {
    render(selector, note(`${emptyText} kvferry samples ${percent(list.sampling)} of requests; to find more keys, raise `, code("sampling"), "."));
  } else {
    render(selector,
      groupedTable([{ title: "Key", classes: "text", cell: keyCell }, ...columns], poolGroups(list.keys)),
      note(`From a sample of ${percent(list.sampling)} of requests.`, ...remarks),
      !list.expose_keys && note("Keys appear as hashes. To see their names, set ", code("expose_keys: true"), " under ", code("kvferry:"), "."));
  }
}

/** @param {HotKeys} list */
export function showHotKeys(list) {
  const hasRate = (/** @type {{samples: number}} */ { samples }) => samples >= RATE_SAMPLES_MIN || list.sampling === 1;
  showKeys("#hot-keys", list, "No key is hot at the moment.", [
    { title: "Samples", classes: "number", cell: (row) => count(row.samples) },
    { title: "Requests/s", classes: "number", cell: (row) => hasRate(row) ? count(row.requests_per_second) : NO_VALUE },
    { title: "Share of pool", classes: "number detail", cell: (row) => hasRate(row) ? share(row.share) : NO_VALUE },
  ], ...list.keys.every(hasRate) ? [] : [` A rate needs ${RATE_SAMPLES_MIN} samples; to get more, raise `, code("sampling"), "."]);
}

/** @param {BigKeys} list */
export function showBigKeys(list) {
  showKeys("#big-keys", list, "No big key has been seen recently.", [
    { title: "Command", classes: "detail", cell: (row) => row.command },
    { title: "Seen", classes: "detail", cell: (row) => muted(instant(row.seen_at)) },
    { title: "Size", classes: "number", cell: (row) => bytes(row.bytes) },
  ]);
}
