// Shows the traffic of each listener.

import { element, render } from "./dom.js";
import { count, microseconds } from "./format.js";
import { failures, muted, note, table } from "./widgets.js";

/** @import { Rates } from "./rates.js" */
/** @import { Listener } from "./types.js" */

/**
 * @param {Listener[]} listeners
 * @param {Rates | null} rates
 */
export function showListeners(listeners, rates) {
  if (listeners.length === 0) {
    render("#listeners", note("No listener is open. Give a pool or a route a listen address, and reload."));
    return;
  }
  const ratesOf = (/** @type {Listener} */ listener) => rates?.listeners.get(listener);
  render("#listeners", table([
    { title: "Name", classes: "text", cell: (row) => element("b", "", row.name) },
    { title: "Address", classes: "detail", cell: (row) => muted(row.address) },
    { title: "Clients", classes: "number", cell: (row) => count(row.connections) },
    { title: "Requests/s", classes: "number", cell: (row) => count(ratesOf(row)?.requests) },
    { title: "p99", classes: "number detail", cell: (row) => microseconds(ratesOf(row)?.p99Us) },
    { title: "Errors/s", classes: "number", cell: (row) => failures(ratesOf(row)?.errors) },
  ], listeners));
}
