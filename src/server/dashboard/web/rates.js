// Derives the rates and quantiles of an interval from two readings of the server's counters.

/** @import { Backend, Listener, Stats } from "./types.js" */

/**
 * @typedef {object} Reading
 * @property {Stats} stats
 * @property {number} atMs On a monotonic clock.
 *
 * @typedef {object} ListenerRates Counts are per second.
 * @property {number} requests
 * @property {number} errors
 * @property {number} serverErrors
 * @property {number | null} p50Us
 * @property {number | null} p99Us
 *
 * @typedef {object} BackendRates Counts are per second.
 * @property {number} requests
 * @property {number} failures
 * @property {string[]} failureKinds
 * @property {number} hits
 * @property {number} misses
 * @property {number | null} meanUs
 *
 * @typedef {object} CommandRates The sum of all listeners.
 * @property {string} name
 * @property {number} total
 * @property {number} requests Per second.
 * @property {number | null} meanUs
 *
 * @typedef {object} Rates
 * @property {ListenerRates} clients The sum of all listeners.
 * @property {number | null} hitRate
 * @property {number} backendFailures
 * @property {Map<Listener, ListenerRates>} listeners
 * @property {Map<Backend, BackendRates>} backends
 * @property {CommandRates[]} commands
 * @property {(read: (stats: Stats) => number | undefined) => number | null} perSecond The rate of any counter, or null if it is absent.
 */

/** Each error reply has exactly one of these kinds. The other kinds count its cause, or closed connections. */
const ERROR_REPLY_KINDS = ["error", "client_error", "server_error"];

/** @param {number[]} values */
function sum(values) {
  return values.reduce((total, value) => total + value, 0);
}

/** A counter that has gone down was reset by a reload, and has counted from zero since. */
function increase(now = 0, before = 0) {
  return now >= before ? now - before : now;
}

/**
 * @param {number} hits
 * @param {number} misses
 */
export function hitRateOf(hits, misses) {
  return hits + misses > 0 ? hits / (hits + misses) : null;
}

/**
 * Returns the upper bound of the bucket that holds the quantile, or null if all buckets are empty.
 * @param {[number, number][]} buckets Upper bounds and counts, in ascending order.
 * @param {number} fraction
 */
function quantile(buckets, fraction) {
  let remaining = fraction * sum(buckets.map(([, count]) => count));
  return buckets.find(([, count]) => (remaining -= count) < 0)?.[0] ?? null;
}

/**
 * @param {[Listener, Listener | undefined][]} pairs Listeners, each with its previous reading.
 * @param {number} seconds
 * @returns {ListenerRates}
 */
function listenerRates(pairs, seconds) {
  /** @type {[number, number][]} */
  const buckets = [];
  let requests = 0;
  let errors = 0;
  let serverErrors = 0;
  for (const [now, before] of pairs) {
    for (const [name, command] of Object.entries(now.commands)) {
      requests += increase(command.requests, before?.commands[name]?.requests);
    }
    for (const [bound, count] of Object.entries(now.latency_buckets_us)) {
      buckets.push([Number(bound), increase(count, before?.latency_buckets_us[bound])]);
    }
    errors += sum(ERROR_REPLY_KINDS.map((kind) => increase(now.errors[kind], before?.errors[kind])));
    serverErrors += increase(now.errors.server_error, before?.errors.server_error);
  }
  buckets.sort(([left], [right]) => left - right);
  return {
    requests: requests / seconds, errors: errors / seconds, serverErrors: serverErrors / seconds,
    p50Us: quantile(buckets, 0.5), p99Us: quantile(buckets, 0.99),
  };
}

/**
 * @param {[Listener, Listener | undefined][]} pairs Listeners, each with its previous reading.
 * @param {number} seconds
 * @returns {CommandRates[]}
 */
function commandRates(pairs, seconds) {
  return Array.from(new Set(pairs.flatMap(([now]) => Object.keys(now.commands))), (name) => {
    /** @param {(command: Listener["commands"][string] | undefined) => number | undefined} read */
    const grown = (read) => sum(pairs.map(([now, before]) => increase(read(now.commands[name]), read(before?.commands[name]))));
    const replies = grown((command) => command?.latency_us.count);
    return {
      name,
      total: sum(pairs.map(([now]) => now.commands[name]?.requests ?? 0)),
      requests: grown((command) => command?.requests) / seconds,
      meanUs: replies > 0 ? grown((command) => command?.latency_us.sum) / replies : null,
    };
  });
}

/**
 * @param {Backend} now
 * @param {Backend | undefined} before
 * @param {number} seconds
 * @returns {BackendRates}
 */
function backendRates(now, before, seconds) {
  const failed = (/** @type {string} */ kind) => increase(now.errors[kind], before?.errors[kind]);
  const failureKinds = Object.keys(now.errors).filter(failed);
  const replies = increase(now.latency_us.count, before?.latency_us.count);
  return {
    requests: increase(now.requests, before?.requests) / seconds,
    failures: sum(failureKinds.map(failed)) / seconds,
    failureKinds,
    hits: increase(now.hits, before?.hits) / seconds,
    misses: increase(now.misses, before?.misses) / seconds,
    meanUs: replies > 0 ? increase(now.latency_us.sum, before?.latency_us.sum) / replies : null,
  };
}

/**
 * @template Item
 * @param {Item[]} now
 * @param {Item[]} before
 * @param {(item: Item) => string} nameOf
 * @returns {[Item, Item | undefined][]}
 */
function pairByName(now, before, nameOf) {
  const earlier = new Map(before.map((item) => [nameOf(item), item]));
  return now.map((item) => [item, earlier.get(nameOf(item))]);
}

/**
 * Returns null if the readings are not of the same process. The maps have the objects of `now` as their keys.
 * @param {Reading | null} before
 * @param {Reading} now
 * @returns {Rates | null}
 */
export function ratesBetween(before, now) {
  if (!before || now.atMs <= before.atMs || now.stats.process.uptime_seconds < before.stats.process.uptime_seconds) {
    return null;
  }
  const seconds = (now.atMs - before.atMs) / 1000;
  const listeners = pairByName(now.stats.listeners, before.stats.listeners, (listener) => listener.name);
  const backends = new Map(pairByName(now.stats.backends, before.stats.backends, ({ pool, label }) => `${pool}\n${label}`)
    .map(([backend, earlier]) => [backend, backendRates(backend, earlier, seconds)]));
  const ofBackends = (/** @type {"hits" | "misses" | "failures"} */ name) => sum([...backends.values()].map((rates) => rates[name]));
  const scripted = pairByName(now.stats.script_backends ?? [], before.stats.script_backends ?? [], (backend) => backend.label);
  const durable = pairByName(now.stats.durable_stores ?? [], before.stats.durable_stores ?? [], (store) => store.pool);
  const ofStores = (/** @type {"hits" | "misses"} */ result) => ofBackends(result) + sum([
    increase(now.stats.store[`get_${result}`], before.stats.store[`get_${result}`]),
    ...[...scripted, ...durable].map(([source, earlier]) => increase(source[result], earlier?.[result]))]) / seconds;
  // The leader's store runs the reads of all nodes, so a ring node counts the replies to its own clients instead.
  const rings = listeners.filter(([listener]) => listener.hits !== undefined);
  const ofRing = (/** @type {"hits" | "misses"} */ result) => sum(rings.map(([listener, earlier]) => increase(listener[result], earlier?.[result])));
  const lookups = rings.length > 0 ? ofRing : ofStores;
  return {
    clients: listenerRates(listeners, seconds),
    hitRate: hitRateOf(lookups("hits"), lookups("misses")),
    backendFailures: ofBackends("failures"),
    listeners: new Map(listeners.map((pair) => [pair[0], listenerRates([pair], seconds)])),
    backends,
    commands: commandRates(listeners, seconds),
    perSecond: (read) => [now, before].some(({ stats }) => read(stats) === undefined) ? null :
      increase(read(now.stats), read(before.stats)) / seconds,
  };
}
