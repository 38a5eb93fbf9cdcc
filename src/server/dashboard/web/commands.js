// Shows the requests of all listeners by command.

import { render } from "./dom.js";
import { NO_VALUE, count, microseconds } from "./format.js";
import { code, muted, note, share, table } from "./widgets.js";

/** @import { Rates } from "./rates.js" */

const REDIS_PREFIX = "redis:";

/**
 * Writes a command as clients send it: "redis:client|list" becomes "CLIENT LIST".
 * @param {string} name
 */
function spelling(name) {
  return name.startsWith(REDIS_PREFIX) ? name.slice(REDIS_PREFIX.length).replace("|", " ").toUpperCase() : name;
}

/**
 * @param {Rates | null} rates
 * @param {boolean} isRingNode
 */
export function showCommands(rates, isRingNode) {
  if (!rates?.commands.length) {
    const idle = isRingNode ? "No client has used this node. The ring's table shows the other nodes." : "No client has sent a command yet.";
    render("#commands", note(rates ? idle : "Measuring…"));
    return;
  }
  const rows = [...rates.commands].sort((left, right) => right.requests - left.requests || right.total - left.total);
  render("#commands", table([
    { title: "Command", cell: (row) => code(spelling(row.name)) },
    { title: "Protocol", classes: "detail", cell: (row) => muted(row.name.startsWith(REDIS_PREFIX) ? "redis" : "memcached") },
    { title: "Requests/s", classes: "number", cell: (row) => count(row.requests) },
    { title: "Share", classes: "number detail", cell: (row) => row.requests > 0 ? share(row.requests / rates.clients.requests) : NO_VALUE },
    { title: "Mean latency", classes: "number", cell: (row) => microseconds(row.meanUs) },
    { title: "Total", classes: "number", cell: (row) => count(row.total), help: "Since the listeners opened." },
  ], rows));
}
