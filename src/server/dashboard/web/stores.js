// Shows the size and state of the embedded store, its flash tier, the durable stores and a ring node's store.

import { element, render } from "./dom.js";
import { NO_VALUE, bytes, count } from "./format.js";
import { ringStoreOf } from "./ring_store.js";
import { badge, failures, muted, share, table } from "./widgets.js";

/** @import { Rates } from "./rates.js" */
/** @import { Counts, DurableStore, RingStore, Stats } from "./types.js" */

/**
 * @typedef {object} Row
 * @property {string} name
 * @property {string} kind
 * @property {HTMLElement} state
 * @property {number} items
 * @property {number} usedBytes
 * @property {number} limitBytes Zero means that there is no limit.
 * @property {Node | string} evictions
 * @property {number} [diskErrors]
 */

/**
 * @param {Counts} store
 * @param {Rates | null} rates
 * @returns {Row}
 */
function embeddedRow(store, rates) {
  const state = rates?.perSecond((stats) => stats.store.store_no_memory) ? badge("bad", "refuses writes") : badge("good", "serving");
  return {
    name: "Embedded store", kind: "cache in memory", state, items: store.curr_items,
    usedBytes: store.bytes, limitBytes: store.limit_maxbytes, evictions: count(store.evictions),
  };
}

/**
 * @param {Counts} store
 * @returns {Row}
 */
function flashRow(store) {
  const working = store.extstore_stalled ? badge("warn", "stalled") : badge("good", "serving");
  return {
    name: "Flash tier", kind: "cache on disk", state: store.extstore_failing ? badge("bad", "failing") : working,
    items: store.extstore_objects_used, usedBytes: store.extstore_bytes_used, limitBytes: store.extstore_limit_maxbytes,
    evictions: count(store.extstore_objects_evicted),
    diskErrors: store.extstore_read_errors + store.extstore_write_errors + store.badcrc_from_extstore,
  };
}

/** @param {DurableStore} store */
function durableFault(store) {
  return store.damaged && "damaged" || store.full && "full" || !store.writable && "read-only";
}

/**
 * @param {DurableStore} store
 * @returns {Row}
 */
function durableRow(store) {
  const fault = durableFault(store);
  return {
    name: store.pool, kind: "durable", state: fault ? badge("bad", fault) : badge("good", "serving"), items: store.items,
    usedBytes: store.disk_bytes, limitBytes: store.disk_bytes + store.room_bytes, evictions: NO_VALUE,
    diskErrors: store.read_errors + store.write_errors,
  };
}

/**
 * @param {RingStore} store
 * @param {Stats} stats
 * @returns {Row}
 */
function ringRow(store, stats) {
  const { durable, servers } = ringStoreOf(stats);
  const fault = stats.convergence?.state === "store_down" && "down" || durable && durableFault(durable) ||
    store.refuses_writes && "refuses writes" || store.evictions > 0 && "has evicted";
  const figures = durable ? { ...durableRow(durable), kind: `durable, pool ${durable.pool}` } : {
    kind: store.server && `managed, ${store.server}` || servers.map(({ address }) => address).join(", ") || "embedded store",
    items: store.items, usedBytes: store.bytes, limitBytes: store.limit_bytes, evictions: failures(store.evictions),
  };
  return { ...figures, name: "Ring store", state: fault ? badge("bad", fault) : badge("good", "serving") };
}

/** @param {Row} row */
function usageCell({ usedBytes, limitBytes }) {
  return limitBytes > 0 ? share(Math.round(1000 * usedBytes / limitBytes) / 1000) : NO_VALUE;
}

/**
 * @param {Stats} stats
 * @param {Rates | null} rates
 */
export function showStores(stats, rates) {
  const { store, durable_stores: durable = [], ring_store: ring } = stats;
  const ofRing = ringStoreOf(stats);
  const rows = [
    ...ring ? [ringRow(ring, stats)] : [],
    ...durable.filter((each) => each !== ofRing.durable).map(durableRow),
    ..."curr_items" in store && !ofRing.isEmbedded ? [embeddedRow(store, rates)] : [],
    ..."extstore_failing" in store ? [flashRow(store)] : [],
  ];
  render("#stores", rows.length > 0 && table([
    { title: "Store", cell: (row) => element("b", "", row.name) },
    { title: "State", cell: (row) => row.state },
    { title: "Kind", classes: "text detail", cell: (row) => muted(row.kind) },
    { title: "Items", classes: "number", cell: (row) => count(row.items) },
    { title: "Size", classes: "number", cell: (row) => bytes(row.usedBytes) },
    { title: "Limit", classes: "number detail", cell: (row) => bytes(row.limitBytes || null),
      help: "For a durable store, the size at which its volume will be full." },
    { title: "Usage", classes: "number detail", cell: usageCell },
    { title: "Evictions", classes: "number", cell: (row) => row.evictions, help: "Since the store started." },
    { title: "Disk errors", classes: "number detail", cell: (row) => failures(row.diskErrors), help: "Since the store started." },
  ], rows));
}
