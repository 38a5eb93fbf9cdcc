// Shows the most recent slow requests.

import { element, render } from "./dom.js";
import { NO_VALUE, count, instant, microseconds } from "./format.js";
import { code, muted, note, table } from "./widgets.js";

/** @import { SlowLog, SlowRequest } from "./types.js" */

/**
 * A narrow screen has no room for the columns of pool and backend, so it shows them below the command.
 * @param {SlowRequest} request
 */
function commandCell({ command, pool, backend }) {
  return [code(command.join(" ")), element("div", "muted narrow", backend ? `${pool} → ${backend}` : pool)];
}

/** @param {SlowLog} log */
export function showSlowLog(log) {
  const isOn = log.threshold_us >= 0;
  const threshold = microseconds(log.threshold_us);
  const offNote = !isOn && note("The slow log is off. To turn it on, set ", code("slowlog_us: 10000"), " under ", code("kvferry:"), " and reload.");
  if (log.entries.length === 0) {
    render("#slow-log", offNote || note(`No request has taken ${threshold} or more. To catch faster ones, lower `, code("slowlog_us"), "."));
    return;
  }
  render("#slow-log",
    table([
      { title: "Time", classes: "unbroken", cell: (row) => muted(instant(row.time)) },
      { title: "Command", classes: "text", cell: commandCell },
      { title: "Pool", classes: "text detail", cell: (row) => row.pool, help: "The pool or route of the listener that received the request." },
      { title: "Backend", classes: "text detail", cell: (row) => row.backend || NO_VALUE,
        help: "It is known for a request that went directly to one backend." },
      { title: "Protocol", classes: "detail", cell: (row) => muted(row.protocol) },
      { title: "Client", classes: "detail", cell: (row) => muted(`${row.client} ${row.client_name}`) },
      { title: "Duration", classes: "number", cell: (row) => microseconds(row.duration_us) },
    ], log.entries),
    offNote || note(`The latest ${log.entries.length} of ${count(log.total)} requests that took ${threshold} or more.`),
    !log.expose_keys && note("To see the keys of these requests, set ", code("expose_keys: true"), " under ", code("kvferry:"), "."));
}
