// Finds what holds a ring node's replicas. The server reports it twice: as the ring's store, and as the store or pool that it is.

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
