// Finds the states in which data is being lost, requests are refused, or one more failure would be an outage.
// Each has an alert rule, and monitoring/README.md lists them all. A state whose cause has a banner gets none of its own.

import { FAILED_SHARE_MAX, REFUSALS, currentRefusal, isOut, stateOf } from "./backend_state.js";
import { bytes, percent, plural, seconds } from "./format.js";
import { listedBackends, ringStoreOf } from "./ring_store.js";
import { code } from "./widgets.js";

/** @import { Child } from "./dom.js" */
/** @import { Rates } from "./rates.js" */
/** @import { Convergence, Stats } from "./types.js" */

/**
 * @typedef {object} Problem
 * @property {"warn" | "bad"} tone
 * @property {string} title
 * @property {Child[]} advice
 *
 * @typedef {Problem | false | undefined} Finding The last two values mean that the problem is absent.
 * @typedef {(read: (stats: Stats) => number | undefined) => boolean} Grows Whether a counter grew since the previous reading.
 */

const REFILL_CAUSES = {
  clock: "its clock was stepped",
  lost_entries: "the store came back without writes that it had confirmed",
  bypass: "writes have bypassed the ring",
  damage: "its data was damaged",
};

// The alert rules have the same thresholds.
const USAGE_MAX = 0.9;
const CERTIFICATE_SECONDS_MIN = 14 * 86_400;
const BACKUP_AGE_SECONDS_MAX = 26 * 3600;
const CLOCK_OFFSET_SECONDS_MAX = 1;
export const BEHIND_SECONDS_MAX = 300;
export const BEHIND_ENTRIES_MAX = 1000;

export const SLOT_COUNT = 16384;
const DOWN_RING_STATES = ["down", "store_down"];
export const FAILED_RING_STATES = [...DOWN_RING_STATES, "foreign", "stranger", "mismatched"];
/** @type {Record<string, string | undefined>} The states in which this node is outside its ring. */
const OUTSIDE_TITLES = {
  foreign: "This node's store belongs to another ring.",
  replaced: "Another host has replaced this node.",
  proposed: "This node is not a member of the ring yet.",
};
const CLIENT_REFUSALS = {
  memory: "The process is at its memory_limit.",
  login: "Clients send a wrong password.",
  denied: "Clients lack permissions; ACL LOG names them.",
  output_limit: "Clients read too slowly for client_output_limit.",
  stalled_client: "Clients do not read their replies.",
};

/**
 * @param {Problem["tone"]} tone
 * @param {string} title
 * @param {Child[]} advice
 * @returns {Problem}
 */
function problem(tone, title, ...advice) {
  return { tone, title, advice };
}

/**
 * @param {number} used
 * @param {number} limit Zero means that there is none.
 */
export function isNearLimit(used, limit) {
  return limit > 0 && used > USAGE_MAX * limit;
}

/**
 * Lists the kinds of request, such as "reads, writes", that have this many spare replicas for some keys. With -1 they fail.
 * @param {Stats} stats
 * @param {number} spare
 */
function requestsWith({ ring_now: now }, spare) {
  return Object.entries(now?.spare_replicas ?? {}).filter(([, left]) => left === spare).map(([kind]) => `${kind}s`).join(", ");
}

/**
 * Whether the ring has too few replicas for some requests. One banner then stands for all the effects of that.
 * @param {Stats} stats
 */
function isRingOut(stats) {
  return requestsWith(stats, -1) !== "";
}

/**
 * Returns the names and states of the ring's nodes, as far as this node can judge them.
 * @param {Stats} stats
 */
function ringMembers({ convergence: own, ring_peers: peers = [] }) {
  // A node outside the ring has no connection to the members, which may all be healthy.
  return !own || OUTSIDE_TITLES[own.state] ? [] : [{ name: "this node", state: own.state }, ...peers].filter(({ state }) => state !== "left");
}

/**
 * @param {Stats} stats
 * @param {Grows} grows
 * @returns {Finding[]}
 */
function processFindings({ process, certificates }, grows) {
  const { memory_budget_used_bytes: used, memory_budget_limit_bytes: limit } = process;
  return [
    process.draining && problem("warn", "kvferry is shutting down.", "It finishes the requests in flight, and then exits."),
    process.last_reload_error !== "" && problem("warn", "The last reload failed.",
      "The previous configuration still runs. Correct the file and reload again.\n", code(process.last_reload_error)),
    isNearLimit(used, limit) && problem("warn", `The process uses ${percent(used / limit)} of memory_limit.`,
      "Requests are refused at the limit. Look for slow backends or clients, or raise it."),
    isNearLimit(process.open_descriptors, process.descriptors_limit) && problem("warn", "File descriptors are running out.",
      "Look for clients that leak connections, or raise the limit of open files."),
    ...Object.entries(certificates).map(([place, expiry]) => expiry - Date.now() / 1000 < CERTIFICATE_SECONDS_MIN &&
      problem("warn", `The certificate of ${place} has less than 14 days left.`, "Replace its files, and reload.")),
    grows(({ tls }) => tls.reduce((sum, { failures }) => sum + failures.verify + failures.alert + failures.version, 0)) &&
      problem("warn", "TLS handshakes fail.", "The log has the reason."),
  ];
}

/**
 * @param {Stats} now
 * @param {Grows} grows
 * @param {Rates | null} rates
 * @returns {Finding[]}
 */
function listenerFindings(now, grows, rates) {
  const otherPools = [...now.backends, ...now.durable_stores ?? []].map(({ pool }) => pool).filter((pool) => pool !== now.ring_now?.store_pool);
  const refusing = listedBackends(now, rates).filter(currentRefusal);
  return now.listeners.flatMap((listener) => {
    const { name } = listener;
    const of = (/** @type {Stats} */ stats) => stats.listeners.find((each) => each.name === name);
    const failsWithRing = isRingOut(now) && !otherPools.includes(name);
    const refusals = Object.keys(REFUSALS).filter((kind) => grows((stats) => of(stats)?.redis_errors[kind]) &&
      !refusing.some((backend) => backend.last_refusal === kind && backend.pool === name));
    const { requests = 0, serverErrors = 0 } = rates?.listeners.get(listener) ?? {};
    return [
      !failsWithRing && requests > 0 && serverErrors > FAILED_SHARE_MAX * requests && problem("bad", `Requests to ${name} fail.`,
        `${percent(Math.min(serverErrors / requests, 1))} of them get an error from kvferry or a server.`),
      !failsWithRing && refusals.length > 0 && problem("bad", `Requests to ${name} are refused with ${refusals.join(", ")}.`,
        "Check the memory, disks and replication of its servers."),
      grows((stats) => of(stats)?.connections_rejected) && problem("bad", `Listener ${name} rejects connections.`,
        "Look for clients that leak connections, or raise the limit on clients."),
      ...Object.entries(CLIENT_REFUSALS).map(([kind, cause]) => grows((stats) => of(stats)?.errors[kind]) &&
        problem("warn", `Listener ${name} refuses or disconnects clients.`, cause)),
    ];
  });
}

/**
 * @param {Stats} stats
 * @param {Grows} grows
 * @param {Rates | null} rates
 * @returns {Finding[]}
 */
function backendFindings(stats, grows, rates) {
  const { failing_script_backends: scripted = [] } = stats;
  const backends = listedBackends(stats, rates);
  const failed = backends.filter(isOut).length;
  const failing = backends.filter((backend) => stateOf(backend) === "failing").length;
  return [
    failed > 0 && problem("bad", `${failed} of ${plural(backends.length, "backend")} ${failed === 1 ? "is" : "are"} not healthy.`,
      "The table of backends says why. kvferry uses a failed server again once it answers."),
    failing > 0 && problem("warn", `Requests to ${plural(failing, "backend")} fail.`, "The table of backends shows how."),
    ...Object.entries(REFUSALS).map(([error, { refused, cause }]) => {
      const [first, ...others] = backends.filter((backend) => currentRefusal(backend) === error);
      return first && (others.length === 0 ? problem("bad", `Backend ${first.label} of pool ${first.pool} refuses ${refused} with ${error}.`, cause)
        : problem("bad", `${others.length + 1} backends refuse ${refused} with ${error}.`, "The table of backends names them."));
    }),
    scripted.length > 0 && problem("bad", "Backends of Lua scripts are marked bad:", scripted.map(({ label }) => label).join(", ")),
    grows(({ pubsub }) => pubsub.reduce((sum, { gaps }) => sum + gaps, 0)) &&
      problem("warn", "Subscribers may have missed messages.", "A subscription lost its server, or moved to another."),
  ];
}

/**
 * @param {Stats} stats
 * @returns {Finding[]}
 */
function topologyFindings({ topologies = [] }) {
  return topologies.flatMap((topology) => {
    const { pool, shards, shards_without_primary: headless, slots_covered: slots = SLOT_COUNT, servers_down: down = 0,
      replicas = 0, replicas_unusable: unusable = 0, shards_without_replica: alone = 0, sentinels_down: silent = 0 } = topology;
    return [
      topology.error !== "" && problem(shards === 0 ? "bad" : "warn", `Pool ${pool} cannot refresh its topology.`,
        "It would miss a failover. The error is shown below."),
      shards > 0 && slots < SLOT_COUNT && problem("bad", `No node of pool ${pool} owns ${plural(SLOT_COUNT - slots, "slot")}.`,
        "Requests for their keys fail. Check the cluster with ", code("redis-cli --cluster check"), "."),
      headless > 0 && problem("bad", `Pool ${pool} has ${plural(headless, "shard")} without a primary.`, "Writes to their keys fail."),
      alone > 0 && replicas + down > 0 && problem("warn", `Pool ${pool} has ${plural(alone, "shard")} without a usable replica.`,
        "One more failure would be an outage. Restore or replace the failed servers."),
      unusable > 0 && problem("warn", `Pool ${pool} has ${plural(unusable, "unusable replica")}.`, "topology.json has each one's problem."),
      silent > 0 && problem("warn", `Pool ${pool} cannot reach ${silent} of ${plural(topology.sentinels ?? silent, "Sentinel")}.`,
        "A failover needs a majority of them."),
    ];
  });
}

/**
 * @param {Stats} stats
 * @param {Grows} grows
 * @returns {Finding[]}
 */
function storeFindings({ store, convergence, durable_stores: durable = [] }, grows) {
  const flashErrors = ["extstore_read_errors", "extstore_write_errors", "badcrc_from_extstore"];
  return [
    grows((stats) => stats.store.store_no_memory) &&
      problem("bad", "The embedded store refuses writes for lack of memory.", "Raise its memory, or allow evictions."),
    store.extstore_failing > 0 && problem("bad", "The flash tier's disk is failing.", "Values on it may be lost. The log has the error."),
    store.extstore_stalled > 0 && problem("warn", "The flash tier's disk makes no progress.", "Writes evict items meanwhile."),
    flashErrors.some((name) => grows((stats) => stats.store[name])) &&
      problem("warn", "The flash tier loses values to disk errors.", "Check the disk."),
    ...durable.flatMap(({ pool, writable, full, damaged, read_errors: readErrors, room_bytes: room, disk_bytes: used }) => [
      full && problem("bad", `Durable store ${pool} is full.`, "It refuses writes that add data. Delete keys, or enlarge its volume."),
      !writable && !full && problem("bad", `Durable store ${pool} refuses writes.`, "The log has the cause and the remedy."),
      (damaged || readErrors > 0) && problem("bad", `Durable store ${pool} has damaged or unreadable data.`,
        convergence ? "Check the disk. The node refills itself from the other replicas if it can." : "Check the disk, and restore a backup."),
      !full && isNearLimit(used, used + room) && problem("warn", `Durable store ${pool} has only ${bytes(room)} of room left.`,
        "Delete keys, or enlarge its volume."),
    ]),
  ];
}

/**
 * These findings apply to a ring with or without convergence.
 * @param {Stats} now
 * @param {Grows} grows
 * @returns {Finding[]}
 */
function ringFindings(now, grows) {
  const { ring, seeds, convergence } = now;
  const degraded = Object.entries(now.ring_now?.missing_replicas ?? {}).filter(([, missing]) => missing > 0).map(([name]) => name).join(", ");
  return [
    !isRingOut(now) && degraded !== "" && problem("warn", `Replicas are missing in ${degraded}.`,
      requestsWith(now, 0) !== "" && `One more failure would stop these requests: ${requestsWith(now, 0)}.`),
    !isRingOut(now) && grows((stats) => (stats.ring?.reads_not_agreed ?? 0) + (stats.ring?.writes_not_agreed ?? 0) +
      (stats.convergence?.reads_without_quorum ?? 0) + (stats.convergence?.writes_without_quorum ?? 0)) &&
      problem("bad", "Requests find no quorum.", "A majority of replicas is unreachable or disagrees."),
    ring && !convergence && ring.missed_writes > 0 && problem("warn", `Replicas have missed ${plural(ring.missed_writes, "write")}.`,
      "They stay out of date, because convergence is off."),
    seeds?.state.up === false && problem("warn", "The seed provider does not answer.", "This node would miss changes of the ring."),
    grows(({ gossip }) => gossip && gossip.tokens_lost + gossip.refused_clock + gossip.refused_full + gossip.refused_datacenter) &&
      problem("warn", "This node refuses gossip, or has lost a token.", "Check the nodes' clocks, datacenters and tokens."),
  ];
}

/**
 * Names the failed nodes and the requests that fail in one finding.
 * @param {Stats} stats
 * @returns {Finding[]}
 */
function outageFindings(stats) {
  const members = ringMembers(stats);
  const failed = members.filter(({ state }) => FAILED_RING_STATES.includes(state));
  const unserved = requestsWith(stats, -1);
  // The node's own diagnosis is the most exact advice. A node outside the ring shows it in another finding.
  const obstacle = members.length > 0 ? stats.convergence?.blocked_by ?? "" : "";
  const diagnosis = obstacle && `${obstacle[0].toUpperCase()}${obstacle.slice(1)}.`;
  if (failed.length === 0) {
    return [unserved !== "" && problem("bad", `The ring cannot serve these requests for some keys: ${unserved}.`,
      diagnosis || "Too few replicas are available. Bring the failed nodes back.")];
  }
  const title = `${failed.length} of ${plural(members.length, "ring node")} cannot serve: ${failed.map(({ name }) => name).join(", ")}.`;
  const remedy = failed.every(({ state }) => DOWN_RING_STATES.includes(state))
    ? "Start the node or its store again; it then catches up by itself."
    : "A node or a store of another ring is in a member's place, so a restart alone does not help.";
  return [unserved === "" ? problem("bad", title, remedy)
    : problem("bad", title, `These requests fail for some or all keys: ${unserved}. `, diagnosis || remedy)];
}

/**
 * @param {Convergence} own
 * @param {boolean} hasOutage The finding of the outage has the node's obstacle.
 * @returns {Finding[]}
 */
function memberFindings(own, hasOutage) {
  const outside = OUTSIDE_TITLES[own.state];
  // A host that calls this node and is also called by it can cause the same notice twice.
  const notices = [...new Set(own.notices.split("\n"))].filter((notice) => notice !== "" && notice !== own.blocked_by);
  return [
    outside ? problem(own.state === "proposed" ? "warn" : "bad", outside, own.blocked_by)
      : !hasOutage && own.blocked_by !== "" && problem("warn", "This ring node is blocked:", own.blocked_by),
    ...notices.map((notice) => problem("warn", "A ring host needs attention:", notice)),
  ];
}

/**
 * @param {Stats} now
 * @param {Grows} grows
 * @returns {Finding[]}
 */
function convergenceFindings(now, grows) {
  const { convergence: own, ring_peers: peers = [] } = now;
  if (!own) {
    return [];
  }
  // A failed node falls behind and stops the comparisons with it. Its own finding already says so.
  const hasFailed = (/** @type {string} */ state) => FAILED_RING_STATES.includes(state);
  const isAnyFailed = [own, ...peers].some(({ state }) => hasFailed(state));
  return [
    ...memberFindings(own, isRingOut(now)),
    (own.backup_age_seconds ?? 0) > BACKUP_AGE_SECONDS_MAX &&
      problem("warn", `The last backup through this node is ${seconds(own.backup_age_seconds)} old.`, "Check the job that takes the backups."),
    !isRingOut(now) && own.ranges.without_leader > 0 &&
      problem("bad", `There is no leader for ${plural(own.ranges.without_leader, "range")} of this node.`,
        "An election needs a majority of the replicas. Bring the failed nodes back."),
    ...own.transfers.split("\n").map((line) => line !== "" && problem("warn", "A replica is copying a large key:", `${line}.`)),
    own.transfers === "" && (own.ranges.copying_replicas > 0 || own.ranges.behind_entries_max > BEHIND_ENTRIES_MAX && !isAnyFailed) &&
      problem("warn", "A follower is far behind its leader.", "If it does not catch up, check its store and its network."),
    ...peers.flatMap(({ name, state, synced_age_seconds: age = 0, clock_offset_seconds: offset, refuses_writes: refuses }) => [
      age > BEHIND_SECONDS_MAX && !hasFailed(own.state) && !hasFailed(state) &&
        problem("warn", `This node has not compared its keys with ${name} for ${seconds(age)}.`, code("kvferry ring status"), " names the cause."),
      refuses && problem("warn", `The store of ${name} refuses writes.`, "It is full or read-only."),
      Math.abs(offset) > CLOCK_OFFSET_SECONDS_MAX && problem("warn", `The clock of ${name} is off by ${seconds(Math.abs(offset))}.`,
        "Synchronise the nodes' clocks."),
    ]),
    own.unrepairable_keys > 0 && own.copy_obstacle === "" && problem("warn", `${plural(own.unrepairable_keys, "key")} cannot be repaired.`,
      "Free memory in the store, run equal server versions, or delete the keys."),
    grows(({ convergence }) => convergence?.store_resets) &&
      problem("warn", "This node's store has lost its data.", "The node copies it back from the other replicas."),
    ...Object.entries(REFILL_CAUSES).map(([reason, cause]) => grows(({ convergence }) => convergence?.refills[reason]) &&
      problem("warn", `This node has doubted its store, because ${cause}.`, "It copies the keys anew from the other replicas.")),
    grows(({ convergence }) => convergence && convergence.hints.dropped + convergence.hints.disk_error) &&
      problem("warn", "This node loses hints.", "The failed nodes will catch up more slowly. Check hint_store_max_bytes and the disk."),
    grows(({ convergence }) => convergence?.content_mismatches) &&
      problem("warn", "Replicas differ at the same version.", "Find what writes to a store directly, and run ", code("kvferry ring scrub"), "."),
  ];
}

/**
 * @param {Stats} stats
 * @returns {Finding[]}
 */
function ringStoreFindings(stats) {
  const { ring_store: store } = stats;
  // A durable store has findings of its own for its state and its room.
  const { durable } = ringStoreOf(stats);
  return store ? [
    store.evictions > 0 && problem("bad", `This node's store has evicted ${plural(store.evictions, "key")} of the ring.`,
      "Unless the ring is meant as a cache, give its stores more memory or add nodes."),
    store.refuses_writes && (!durable || durable.writable && !durable.full) &&
      problem("bad", "This node's store refuses writes.", store.write_refusal),
    store.copy_shortage !== "" && problem("warn", "A backup or a replica's copy would fail.", `This node ${store.copy_shortage}.`),
    store.disk_warning !== "" && problem("warn", "The ring's volumes may fill up:", `${store.disk_warning}.`),
    store.memory_warning !== "" && problem("bad", "Memory is running out:", `${store.memory_warning}.`),
    !durable && store.evictions === 0 && isNearLimit(store.bytes, store.limit_bytes) &&
      problem("warn", `This node's store uses ${percent(store.bytes / store.limit_bytes)} of its limit.`, "Give it more room, or add nodes."),
  ] : [];
}

/**
 * Returns the current problems, the worst first.
 * @param {Stats | null} before The previous reading of the same process.
 * @param {Stats} now
 * @param {Rates | null} rates
 */
export function findProblems(before, now, rates) {
  /** @type {Grows} */
  const grows = (read) => before !== null && (read(now) ?? 0) > (read(before) ?? 0);
  const problems = [processFindings, backendFindings, topologyFindings, storeFindings, ringStoreFindings, outageFindings,
    convergenceFindings, ringFindings, listenerFindings].flatMap((find) => find(now, grows, rates)).flatMap((finding) => finding || []);
  return [...problems.filter(({ tone }) => tone === "bad"), ...problems.filter(({ tone }) => tone === "warn")];
}
