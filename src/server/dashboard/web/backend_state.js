// Says what is known about a backend. The server calls it "up" until a request or a health check fails, which may be never.

/** @import { Rates } from "./rates.js" */
/** @import { Backend, Stats } from "./types.js" */

/** The alert rules have the same threshold. */
export const FAILED_SHARE_MAX = 0.05;
/** A reply or a refusal decides a backend's state for this long. */
const EVIDENCE_SECONDS = 30;

/** @type {Record<string, {refused: "writes" | "requests", cause: string}>} By the first word of the server's error. */
export const REFUSALS = {
  OOM: { refused: "writes", cause: "It is out of memory." },
  MISCONF: { refused: "writes", cause: "It cannot write to its disk." },
  READONLY: { refused: "writes", cause: "It is a replica." },
  NOREPLICAS: { refused: "writes", cause: "It has fewer replicas than its min-replicas-to-write." },
  MASTERDOWN: { refused: "requests", cause: "It is a replica that has lost its primary." },
  CLUSTERDOWN: { refused: "requests", cause: "Its cluster is down." },
  LOADING: { refused: "requests", cause: "It is loading its data." },
  BUSY: { refused: "requests", cause: "It is busy with a script." },
};

/** @type {Map<string, {state: string, repliedAtMs: number}>} The backends of the latest reading. */
let known = new Map();

/** @param {{pool: string, label: string}} backend */
function idOf({ pool, label }) {
  return `${pool}\n${label}`;
}

/**
 * Whether kvferry keeps some or all requests from the backend.
 * @param {Backend} backend
 */
export function isOut({ state, circuit_open: isOpen, withheld }) {
  return state !== "up" || isOpen || Boolean(withheld);
}

/**
 * Returns the code with which a backend in use has recently refused a request.
 * @param {Backend} backend
 */
export function currentRefusal(backend) {
  return !isOut(backend) && (backend.last_refusal_age_seconds ?? Infinity) < EVIDENCE_SECONDS ? backend.last_refusal : undefined;
}

/**
 * @param {Backend} backend
 * @param {Rates | null} rates
 * @param {number} repliedAtMs
 */
function judge(backend, rates, repliedAtMs) {
  if (isOut(backend)) {
    return backend.state === "up" ? backend.circuit_open ? "circuit_open" : "withheld" : backend.state;
  }
  const refusal = currentRefusal(backend);
  if (refusal) {
    return `refuses_${REFUSALS[refusal].refused}`;
  }
  const { requests = 0, failures = 0 } = rates?.backends.get(backend) ?? {};
  if (failures > FAILED_SHARE_MAX * requests) {
    return "failing";
  }
  return backend.checked || performance.now() - repliedAtMs < EVIDENCE_SECONDS * 1000 ? "up" : "unchecked";
}

/**
 * Updates the states that stateOf() returns.
 * @param {Stats} stats
 * @param {Rates | null} rates
 */
export function judgeBackends({ backends }, rates) {
  known = new Map(backends.map((backend) => {
    const hasReplied = typeof rates?.backends.get(backend)?.meanUs === "number";
    const repliedAtMs = hasReplied ? performance.now() : known.get(idOf(backend))?.repliedAtMs ?? -Infinity;
    return [idOf(backend), { state: judge(backend, rates, repliedAtMs), repliedAtMs }];
  }));
}

/** @param {{pool: string, label: string, state: string}} backend Its own state may be newer than the latest reading. */
export function stateOf(backend) {
  return backend.state === "up" ? known.get(idOf(backend))?.state ?? "up" : backend.state;
}
