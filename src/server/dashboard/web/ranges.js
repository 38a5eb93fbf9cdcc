// Shows the leader of each range of the ring, and how far each follower is behind.

import { element, render } from "./dom.js";
import { count, plural } from "./format.js";
import { BEHIND_ENTRIES_MAX } from "./health.js";
import { badge, code, note, stateBadge, table } from "./widgets.js";

/** @import { Ring, RingRange } from "./types.js" */
/** @import { Column } from "./widgets.js" */

const ROWS_MAX = 16;

/** @param {RingRange} range */
function followersCell({ replicas }) {
  return replicas.filter(({ role }) => role !== "leader").flatMap(({ name, role, behind_entries: behind }, index) => [
    index > 0 && ", ", name, ...(role === "follower" ? [] : [" ", stateBadge(role)]),
    behind !== null && element("span", behind > BEHIND_ENTRIES_MAX ? "bad" : "muted", ` (${count(behind)})`),
  ]);
}

/**
 * @param {boolean} isOnlyRange
 * @returns {Column<RingRange>}
 */
function nameColumn(isOnlyRange) {
  return { title: "Range", classes: "unbroken", cell: ({ name, slots }) => slots ? `slots ${slots}` : isOnlyRange ? "all keys" : name,
    help: "The keys that have the same owners. Each of several ranges is named by its slots, or by the key hash at which it ends." };
}

/** @type {Column<RingRange>[]} */
const COLUMNS = [
  { title: "Leader", cell: ({ leader }) => leader || badge("bad", "none") },
  { title: "Followers (entries behind)", classes: "text", cell: followersCell },
  { title: "Term", classes: "number detail", cell: ({ term }) => String(term), help: "It grows with each election." },
];

/**
 * Ignores a small lag, so that the rows of a healthy ring keep their order.
 * @param {RingRange} range
 */
function urgency({ leader, replicas }) {
  return leader === "" ? 2 : Number(replicas.some(({ role, behind_entries: behind }) =>
    role === "copying" || role === "down" || (behind ?? 0) > BEHIND_ENTRIES_MAX));
}

/** @param {Ring} ring */
export function showRanges({ report }) {
  if (!report) {
    render("#ranges");
    return;
  }
  const { ranges, counters } = report;
  if (ranges.length === 0) {
    render("#ranges", note("The ring runs without logs, and has no range leaders."));
    return;
  }
  render("#ranges",
    table([nameColumn(ranges.length === 1), ...COLUMNS],
      [...ranges].sort((left, right) => urgency(right) - urgency(left)).slice(0, ROWS_MAX)),
    ranges.length > ROWS_MAX && note(`These are ${ROWS_MAX} of ${count(ranges.length)} ranges, the worst first. `,
      code("kvferry ring status --json"), " lists all."),
    note(`Since this node started: ${plural(counters.elections_won, "election")} won, ${plural(counters.leader_handovers, "handover")}, `,
      `${plural(counters.rollbacks, "rollback")}, and ${plural(counters.log_copies, "catch-up")} by copying.`));
}
