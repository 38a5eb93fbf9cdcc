// Finds what holds a ring node's replicas. The server reports it twice: as the ring's store, and as the store or pool that it is.

/** @import { Rates } from "./rates.js" */
/** @import { Stats } from "./types.js" */

/**
 * Exactly one of the results is set on a node with convergence. Any other process reports no ring store, and gets none.
 * @param {Stats} stats
 */
export function ringStoreOf({ ring_store: store, ring_now: now, durable_stores: stores = [], backends }) {
  const isRings = (/** @type {{pool: string}} */ { pool }) => store !== undefined && pool === now?.store_pool;
  const durable = stores.find(isRings);
  const servers = backends.filter(isRings);
  return { durable, servers, isEmbedded: store !== undefined && !durable && servers.length === 0 };
}

/**
 * Returns the backends without the servers of the ring's store, unless those fail in a way that the store's state does not show.
 * @param {Stats} stats
 * @param {Rates | null} rates
 */
export function listedBackends(stats, rates) {
  const { servers } = ringStoreOf(stats);
  const failsUnnoticed = stats.convergence?.state !== "store_down" &&
    servers.some((server) => server.state !== "up" || server.circuit_open || rates?.backends.get(server)?.failures);
  return failsUnnoticed ? stats.backends : stats.backends.filter((backend) => !servers.includes(backend));
}
