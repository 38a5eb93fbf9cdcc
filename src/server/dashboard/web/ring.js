// Shows the nodes of the ring, and how far each is behind.

import { element, render } from "./dom.js";
import { NO_VALUE, bytes, count, percent, plural, seconds } from "./format.js";
import { BEHIND_SECONDS_MAX, FAILED_RING_STATES, isNearLimit } from "./health.js";
import { showPorts } from "./listeners.js";
import { showRanges } from "./ranges.js";
import { code, failures, muted, note, stateBadge, table } from "./widgets.js";

/** @import { Member, Ring } from "./types.js" */
/** @import { Column } from "./widgets.js" */

/** @typedef {{place: string, state: string, node?: Ring["nodes"][number], member?: Member}} Row */

// A member in one of these states reports no figures to this node.
const SILENT_STATES = ["down", "foreign", "stranger", "mismatched"];
const SETTLED_STATES = ["serving", "left"];
const WHOLE_PPM = 1e6;

/** @type {Member[]} From the latest report. */
let members = [];

/**
 * Returns the name by which the ranges, the banners and `kvferry ring` know a node. Without convergence, that is its address.
 * @param {string} address
 */
export function nodeName(address) {
  return members.find((member) => member.address === address)?.name ?? address;
}

/** @param {number | null | undefined} age In seconds. */
function ageCell(age) {
  const rounded = typeof age === "number" ? Math.round(age * 10) / 10 : null;
  return element("span", (rounded ?? 0) > BEHIND_SECONDS_MAX ? "bad" : "", seconds(rounded));
}

/**
 * A member's age counts from its last repair round with all its peers, so it grows on every healthy member while one peer cannot take part.
 * @param {Row} row
 */
function behindCell({ member }) {
  const waitsForPeer = member?.state === "serving" && members.some(({ state }) => !SETTLED_STATES.includes(state));
  return ageCell(waitsForPeer ? null : member?.behind_seconds);
}

/**
 * A node without its store compares nothing, which says nothing about its peers.
 * @param {Row} row
 */
function comparedCell({ member }) {
  return ageCell(members.some(({ self, state }) => self && state === "store_down") ? null : member?.synced_age_seconds);
}

/**
 * Returns a column for the memory or the disk space of the nodes' stores.
 * @param {string} title
 * @param {"memory" | "disk"} kind
 * @param {string} help
 * @returns {Column<Row>[]} It is empty if no store uses any.
 */
function usageColumn(title, kind, help) {
  const cell = (/** @type {Row} */ { member }) => {
    const used = member?.load?.[`${kind}_bytes`];
    const limit = member?.load?.[`${kind}_limit_bytes`] ?? 0;
    return [element("span", isNearLimit(used ?? 0, limit) ? "bad" : "", bytes(used)), limit > 0 && muted(` of ${bytes(limit)}`)];
  };
  return members.some(({ load }) => load?.[`${kind}_bytes`]) ? [{ title, classes: "number detail", cell, help }] : [];
}

/** @type {Record<string, Column<Row>>} */
const COLUMNS = {
  node: { title: "Node", cell: ({ node, member }) => [member?.name ?? node?.address, node?.self && element("span", "muted detail", " (this node)")] },
  state: { title: "State", cell: ({ state, member }) => stateBadge(state === "serving" && member?.refuses_writes ? "refuses_writes" : state) },
  address: { title: "Address", classes: "detail", cell: ({ node, member }) => muted(node?.address ?? (member?.address || NO_VALUE)) },
  place: { title: "Datacenter / rack", classes: "detail", cell: (row) => muted(row.place) },
  share: { title: "Keys owned", classes: "number detail", cell: ({ node }) => node ? percent(node.share_ppm / WHOLE_PPM) : NO_VALUE,
    help: "The nodes of a rack divide all keys among themselves." },
  requests: { title: "Requests/s", classes: "number", cell: ({ member }) => count(member?.load?.requests_per_second),
    help: "The requests of the node's own clients." },
  clients: { title: "Clients", classes: "number detail", cell: ({ member }) => count(member?.load?.clients) },
  behind: { title: "Repaired", classes: "number detail", cell: behindCell,
    help: "Time since the node last compared its keys with all its peers. It is not known while another node does not serve." },
  compared: { title: "Compared", classes: "number detail", cell: comparedCell,
    help: "Time since this node began its last complete repair round with that node." },
  records: { title: "Records", classes: "number detail",
    cell: ({ member }) => count(member && SILENT_STATES.includes(member.state) ? null : member?.records) },
  hints: { title: "Hints", classes: "number detail", cell: ({ member }) => bytes(member?.hint_bytes),
    help: "Writes that this node keeps for that node." },
  missed: { title: "Missed writes", classes: "number", cell: ({ node }) => failures(node?.missed_writes),
    help: "Writes from this node that the node has not acknowledged, since this node started." },
};

/**
 * Joins the nodes that own keys with the members of the report, which also has those that have left. Failed nodes come first.
 * @param {Ring} ring
 * @returns {Row[]}
 */
function ringRows({ nodes }) {
  const owners = nodes.map((node) => ({
    place: `${node.datacenter} / ${node.rack}`, state: node.state, node,
    member: members.find((member) => member.address === node.address),
  }));
  const others = members.filter((member) => !owners.some((row) => row.member === member));
  const hasFailed = (/** @type {Row} */ { state }) => Number(FAILED_RING_STATES.includes(state));
  return [...owners.sort((left, right) => left.place.localeCompare(right.place)),
    ...others.map((member) => ({ place: NO_VALUE, state: member.state, member }))].sort((left, right) => hasFailed(right) - hasFailed(left));
}

/**
 * Returns a note on the kinds of loss that have happened, if any.
 * @param {NonNullable<Ring["report"]>} report
 */
function lossesNote({ counters, hints }) {
  const losses = [
    counters.store_resets > 0 && `its store has lost its data ${plural(counters.store_resets, "time")}`,
    hints.dropped > 0 && `it has dropped ${plural(hints.dropped, "hint")}`,
    counters.conflicts > 0 && `up to ${plural(counters.conflicts, "write")} gave way to concurrent ones, ` +
      "which loses data only for writes that no leader orders",
  ].filter(Boolean);
  return losses.length > 0 && note(`Since this node started, ${losses.join("; ")}.`);
}

/**
 * Returns the figures of the whole ring. A follower's own charts do not show them, because Sentinel's clients all use the leader.
 * @param {NonNullable<Ring["report"]>} report
 */
function ringReadout({ ranges }) {
  const loads = members.flatMap(({ load }) => load ?? []);
  const total = (/** @type {"requests_per_second" | "clients"} */ name) => count(loads.reduce((sum, load) => sum + load[name], 0));
  const leaders = [...new Set(ranges.map(({ leader }) => leader).filter(Boolean))];
  const figures = [[total("requests_per_second"), "requests per second, on all nodes"], [total("clients"), "clients"],
    leaders.length > 1 ? [plural(leaders.length, "node"), "lead the ranges"] : [leaders[0] ?? "no", "leader"]];
  return element("div", "readout", ...figures.map(([value, label]) => element("div", "", element("b", "", value), element("small", "", label))));
}

/** @param {Ring} ring */
export function showRing(ring) {
  members = ring.report?.members ?? [];
  showRanges(ring);
  showPorts(ring);
  if (ring.nodes.length === 0) {
    render("#ring");
    return;
  }
  const { node, state, address, place, behind, compared, records, missed } = COLUMNS;
  const hints = members.some(({ hint_bytes: size }) => size > 0) ? [COLUMNS.hints] : [];
  const share = ring.nodes.some(({ share_ppm: ppm }) => ppm < WHOLE_PPM) ? [COLUMNS.share] : [];
  const load = [COLUMNS.requests, COLUMNS.clients, ...usageColumn("Memory", "memory", "What the node's store uses, and its limit."),
    ...usageColumn("Disk", "disk", "The store's files, and the size at which its volume is full.")];
  const columns = ring.report ? [node, state, address, ...load, ...share, records, ...hints, compared, behind]
    : [node, state, place, ...share, missed];
  render("#ring",
    ring.report && ringReadout(ring.report),
    table(columns, ringRows(ring)),
    note(`Reads use ${ring.read_consistency} and writes use ${ring.write_consistency}.`,
      ring.report && " The times are the ages of background comparisons, and not a replication lag."),
    ring.report && lossesNote(ring.report),
    !ring.report && note("Missed writes are not repaired. To repair them, and to see each node's state and how far it is behind, set ",
      code("convergence: on"), " on every node."));
}
