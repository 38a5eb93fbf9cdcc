// Shows the traffic of each listener.

import { element, render } from "./dom.js";
import { count, microseconds } from "./format.js";
import { failures, muted, note, table } from "./widgets.js";

/** @import { Rates } from "./rates.js" */
/** @import { Listener, Ring } from "./types.js" */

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

/** @type {Record<string, string>} */
const PORT_CLIENTS = {
  listen: "Any client", sentinel_listen: "Sentinel clients", primary_listen: "Their requests", cluster_listen: "Cluster clients",
};

/**
 * Lists a ring node's ports, which the table above counts as one listener.
 * @param {Ring} ring
 */
export function showPorts({ ports = {} }) {
  render("#ports", Object.keys(ports).length > 1 && table([
    { title: "Port for", classes: "text", cell: ([key]) => PORT_CLIENTS[key] },
    { title: "Setting", classes: "detail", cell: ([key]) => muted(key) },
    { title: "Address", cell: ([, address]) => address },
  ], Object.entries(ports)));
}
