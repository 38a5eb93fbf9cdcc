// Shows the backends of each pool with their health.

import { REFUSALS, currentRefusal, stateOf } from "./backend_state.js";
import { element, render } from "./dom.js";
import { count, instant, microseconds, percent, plural, seconds } from "./format.js";
import { SLOT_COUNT } from "./health.js";
import { HISTORY_MS } from "./history.js";
import { hitRateOf } from "./rates.js";
import { listedBackends } from "./ring_store.js";
import { code, failures, groupedTable, muted, note, stateBadge } from "./widgets.js";

/** @import { BackendRates, Rates } from "./rates.js" */
/** @import { Backend, Stats, Topology } from "./types.js" */
/** @import { Column } from "./widgets.js" */

const POOL_ROWS_MAX = 200;

/** @param {Backend} backend */
function hasFault(backend) {
  return !["up", "unchecked"].includes(stateOf(backend));
}

/**
 * Names a backend's latest refusal for as long as the charts show its errors.
 * @param {Backend} backend
 */
function refusalText(backend) {
  const { last_refusal: error, last_refusal_age_seconds: age = 0 } = backend;
  if (error === undefined || age * 1000 > HISTORY_MS) {
    return false;
  }
  const text = `It last refused a request with ${error} ${seconds(age)} ago.`;
  return currentRefusal(backend) ? `${REFUSALS[error].cause} ${text}` : muted(text);
}

/**
 * Says why a backend is not healthy, and since when.
 * @param {Backend} backend
 */
function outageText(backend) {
  const { down_reason: reason, down_since: since, circuit_open: isOpen, withheld } = backend;
  if (since === undefined) {
    return isOpen && "The circuit breaker is open, because too many requests timed out or got an invalid reply." ||
      withheld && "It has missed deletes, and serves again after their replay." || refusalText(backend);
  }
  // The browser's clock may be behind the server's.
  const age = Math.max(0, Math.floor(Date.now() / 1000 - since));
  return `Down since ${instant(since)} (${seconds(age)})${reason ? ` – ${reason}` : ""}`;
}

/** @param {BackendRates | undefined} rates */
function failureCell(rates) {
  const kinds = rates?.failureKinds.join(", ").replaceAll("_", " ");
  return [kinds && element("span", "muted detail", `(${kinds}) `), failures(rates?.failures)];
}

/** @param {Backend} backend */
function roleText({ label, role = "", shard, zone }) {
  return role + (shard && shard !== label ? ` of ${shard}` : "") + (zone ? ` in ${zone}` : "");
}

/**
 * @param {Rates | null} rates
 * @param {boolean} hasRoles
 * @returns {Column<Backend>[]}
 */
function backendColumns(rates, hasRoles) {
  const ratesOf = (/** @type {Backend} */ backend) => rates?.backends.get(backend);
  return [
    { title: "Backend", classes: "text", cell: (row) => row.label },
    { title: "State", cell: (row) => stateBadge(stateOf(row)) },
    ...hasRoles ? [{ title: "Role", classes: "detail", cell: roleText }] : [],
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
 * @param {Map<string, string>} digests The placement of each pool.
 */
function poolGroups(backends, digests) {
  /** @type {Map<string, Backend[]>} */
  const pools = new Map();
  for (const backend of [...backends.filter(hasFault), ...backends.filter((each) => !hasFault(each))]) {
    const members = pools.get(backend.pool) ?? [];
    members.push(backend);
    pools.set(backend.pool, members);
  }
  return Array.from(pools, ([name, members]) => {
    const [healthy, unchecked] = ["up", "unchecked"].map((state) => members.filter((each) => stateOf(each) === state).length);
    const counts = [unchecked < members.length && `${healthy} of ${members.length} healthy`, unchecked > 0 && `${unchecked} unchecked`];
    return {
      heading: [name, element("span", members.some(hasFault) ? "bad" : "muted", counts.filter(Boolean).join(", ")),
        digests.has(name) && element("span", "muted detail", `placement ${digests.get(name)}`),
        members.length > POOL_ROWS_MAX && muted(`The first ${POOL_ROWS_MAX} are shown; stats.json has all.`)],
      rows: members.slice(0, POOL_ROWS_MAX),
    };
  });
}

/** @param {Topology} topology */
function topologyNote({ pool, source, shards, slots_covered: slots, age_seconds: age, error }) {
  const found = shards === 0 ? "the topology is not known yet" : `${plural(shards, "shard")}, last confirmed ${age} s ago`;
  return note(element("b", "", `${pool} (${source}): `), `${found}. `,
    shards > 0 && slots !== undefined && slots < SLOT_COUNT && element("span", "bad", `No node owns ${plural(SLOT_COUNT - slots, "slot")}. `),
    error && element("span", "bad", `The latest refresh failed: ${error}`));
}

/**
 * @param {Stats} stats
 * @param {Rates | null} rates
 */
export function showPools(stats, rates) {
  const { script_backends: scripted, topologies = [], placements = [] } = stats;
  const backends = listedBackends(stats, rates);
  const hasRoles = topologies.some(({ source }) => source !== "dns");
  const digests = new Map(placements.map(({ pool, digest }) => [pool, digest]));
  const listed = new Set(backends.map(({ pool }) => pool));
  const unlisted = placements.filter(({ pool }) => !listed.has(pool)).slice(0, POOL_ROWS_MAX);
  render("#pools",
    backends.length > 0 && groupedTable(backendColumns(rates, hasRoles), poolGroups(backends, digests), outageText),
    backends.some((backend) => stateOf(backend) === "unchecked") && note("An unchecked backend may have failed unnoticed, because it gets no " +
      "health checks and has had no recent request. To check it, set ", code("check_interval: 1s"), " in its pool."),
    ...unlisted.map(({ pool, digest }) => note(element("b", "", `${pool}: `), `placement ${digest}`)),
    ...topologies.map(topologyNote),
    scripted && note("The memcached backends of Lua scripts count towards the hit rate, but are not listed here. The command ",
      code("stats proxybe"), " reports on them."));
}
