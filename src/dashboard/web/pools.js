// Shows the backends of each pool with their health, and the embedded store.

import { element, render } from "./dom.js";
import { bytes, count, microseconds, percent, plural } from "./format.js";
import { hitRateOf } from "./rates.js";
import { code, failures, groupedTable, muted, note, stateBadge } from "./widgets.js";

/** @import { BackendRates, Rates } from "./rates.js" */
/** @import { Backend, Counts, Stats } from "./types.js" */
/** @import { Column } from "./widgets.js" */

const POOL_ROWS_MAX = 200;

/** @param {Backend} backend */
function isHealthy(backend) {
  return backend.state === "up";
}

/** @param {BackendRates | undefined} rates */
function failureCell(rates) {
  const kinds = rates?.failureKinds.join(", ").replaceAll("_", " ");
  return [kinds && element("span", "muted detail", `(${kinds}) `), failures(rates?.failures)];
}

/**
 * @param {Rates | null} rates
 * @returns {Column<Backend>[]}
 */
function backendColumns(rates) {
  const ratesOf = (/** @type {Backend} */ backend) => rates?.backends.get(backend);
  return [
    { title: "Backend", cell: (row) => row.label },
    { title: "State", cell: (row) => stateBadge(row.state) },
    { title: "Address", classes: "detail", cell: (row) => muted(row.address) },
    { title: "Requests/s", classes: "number", cell: (row) => count(ratesOf(row)?.requests) },
    { title: "Hit rate", classes: "number detail", cell: (row) => percent(hitRateOf(ratesOf(row)?.hits ?? 0, ratesOf(row)?.misses ?? 0)) },
    { title: "Mean latency", classes: "number detail", cell: (row) => microseconds(ratesOf(row)?.meanUs) },
    { title: "In flight", classes: "number detail", cell: (row) => count(row.inflight) },
    { title: "Connections", classes: "number detail", cell: (row) => count(row.links) },
    { title: "Failures/s", classes: "number", cell: (row) => failureCell(ratesOf(row)) },
  ];
}

/**
 * Groups the backends by pool. Failing pools and backends come first, so that they show without scrolling.
 * @param {Backend[]} backends
 */
function poolGroups(backends) {
  /** @type {Map<string, Backend[]>} */
  const pools = new Map();
  for (const backend of [...backends.filter((each) => !isHealthy(each)), ...backends.filter(isHealthy)]) {
    const members = pools.get(backend.pool) ?? [];
    members.push(backend);
    pools.set(backend.pool, members);
  }
  return Array.from(pools, ([name, members]) => {
    const healthy = members.filter(isHealthy).length;
    return {
      heading: [name, element("span", healthy < members.length ? "bad" : "muted", `${healthy} of ${members.length} healthy`),
        members.length > POOL_ROWS_MAX && muted(`The first ${POOL_ROWS_MAX} are shown; stats.json has all.`)],
      rows: members.slice(0, POOL_ROWS_MAX),
    };
  });
}

/** @param {Counts} store */
function storeNote(store) {
  return note(element("b", "", "Embedded store: "), `${plural(store.curr_items, "item")} in ${bytes(store.bytes)}`,
    ` of ${bytes(store.limit_maxbytes)}; ${plural(store.evictions, "eviction")} since the start.`);
}

/**
 * @param {Stats} stats
 * @param {Rates | null} rates
 */
export function showPools({ backends, script_backends: scripted, store }, rates) {
  render("#pools",
    backends.length > 0 && groupedTable(backendColumns(rates), poolGroups(backends)),
    backends.length === 0 && !scripted &&
      note("No pool has backends. To proxy memcached or Redis, list them under a pool's ", code("servers"), " and reload."),
    scripted && note("The memcached backends of Lua scripts count towards the hit rate, but are not listed here. The command ",
      code("stats proxybe"), " reports on them."),
    "curr_items" in store && storeNote(store));
}
