// Shows the most recent slow requests.

import { render } from "./dom.js";
import { count, instant, microseconds } from "./format.js";
import { code, muted, note, table } from "./widgets.js";

/** @import { SlowLog } from "./types.js" */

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
      { title: "Time", cell: (row) => muted(instant(row.time)) },
      { title: "Command", classes: "text", cell: (row) => code(row.command.join(" ")) },
      { title: "Protocol", classes: "detail", cell: (row) => muted(row.protocol) },
      { title: "Client", classes: "detail", cell: (row) => muted(`${row.client} ${row.client_name}`) },
      { title: "Duration", classes: "number", cell: (row) => microseconds(row.duration_us) },
    ], log.entries),
    offNote || note(`The latest ${log.entries.length} of ${count(log.total)} requests that took ${threshold} or more.`),
    !log.expose_keys && note("To see the keys of these requests, set ", code("expose_keys: true"), " under ", code("kvferry:"), "."));
}
