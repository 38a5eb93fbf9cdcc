// Answers "Where does this key go?", and keeps the answer current as backends fail and recover.

import { HttpError, read, toByteString } from "./api.js";
import { stateOf } from "./backend_state.js";
import { element, find, render } from "./dom.js";
import { nodeName } from "./ring.js";
import { badge, code, muted, note, stateBadge } from "./widgets.js";

/** @import { Child } from "./dom.js" */
/** @import { Explanation, KeyPath, Stats } from "./types.js" */

const input = find("#key", HTMLInputElement);
let askedKey = "";

/**
 * Percent-encodes every byte of a key. \xHH stands for one byte, as in the lists of keys.
 * @param {string} key
 */
function encodeKey(key) {
  return toByteString(key).replace(/\\x([0-9a-fA-F]{2})|[^\w:.-]/g,
    (match, digits) => `%${digits ?? match.charCodeAt(0).toString(16).padStart(2, "0")}`);
}

/**
 * @param {string} name
 * @param {Child[]} details
 */
function place(name, ...details) {
  return element("p", "place", element("b", "", name), ...details);
}

/** @param {KeyPath} path */
function placesOf({ target, pool, backend, replicas = [], gutter }) {
  if (backend) {
    return [place(backend.label, backend.address !== backend.label && muted(backend.address),
      stateBadge(stateOf({ pool, ...backend })))];
  }
  switch (target) {
    case "ring":
      return replicas.map(({ address, datacenter, rack, state }) =>
        place(nodeName(address), muted(nodeName(address) === address ? `${datacenter} / ${rack}` : address), stateBadge(state)));
    case "store":
      return [place("The embedded store")];
    case "route":
      return [place("No backend", muted("The route answers the request itself."))];
    case "random":
      return [place("Any backend")];
    default:
      return [place("No healthy backend", gutter ? badge("warn", `served by ${gutter}`) : badge("bad", "requests fail"))];
  }
}

/**
 * @param {KeyPath} path
 * @param {string} key The key that the client sends.
 */
function pathCard(path, key) {
  const steps = [`listener ${path.listener}`, path.steps.replaceAll(" > ", " → "), path.pool && `pool ${path.pool}`];
  return element("div", "path",
    muted(steps.filter(Boolean).join(" → ")),
    ...placesOf(path),
    Boolean(path.read_replicas?.length) && note(`Replicas that can serve reads: ${path.read_replicas?.join(", ")}.`),
    path.key !== key && note("The key is renamed to ", code(path.key), "."),
    path.hash && note(code(path.hashed ?? ""), ` hashes to ${path.hash}`, path.hash_function && ` with ${path.hash_function}`,
      path.reason && `; ${path.reason}`, "."));
}

/** @param {Explanation} explanation */
function showExplanation({ key, script, paths }) {
  render("#explanation",
    script && note("A Lua script routes the requests of its listeners. It may use any pool, and pools that it creates are not shown."),
    ...paths.map((path) => pathCard(path, key)),
    paths.length === 0 && !script && note("No listener leads to a pool. Give a pool or a route a listen address, and reload."));
}

/**
 * In a process that is only a store, every key stays where it is.
 * @param {Stats} stats
 */
function isOnlyStore({ store, durable_stores: durable, ring, backends, topologies, script_backends: scripted }) {
  const hasStore = store.curr_items !== undefined || Boolean(durable?.length);
  const forwards = ring !== undefined || [backends, topologies, scripted].some((list) => list?.length);
  return hasStore && !forwards;
}

/** @param {Stats} stats */
export function showPlacement(stats) {
  find("#placement", HTMLElement).hidden = isOnlyStore(stats);
}

/** Asks again about the last key that was submitted. */
export async function refreshExplanation() {
  const key = askedKey;
  if (key === "") {
    render("#explanation", note("Enter a key to see its backend or its replicas, as of the current configuration and health. Write a raw byte as ",
      code("\\xHH"), "."));
    return;
  }
  try {
    const explanation = await read(`explain?key=${encodeKey(key)}`);
    if (key === askedKey) {
      showExplanation(explanation);
    }
  } catch (error) {
    const cause = error instanceof HttpError ? error.message : "the server does not answer";
    render("#explanation", note(`The key cannot be explained (${cause}). The page will try again.`));
  }
}

const form = find("#explain", HTMLFormElement);
form.addEventListener("submit", (event) => {
  event.preventDefault();
  askedKey = input.value;
  refreshExplanation();
});

document.addEventListener("click", ({ target }) => {
  const button = target instanceof HTMLElement && target.closest("button.key");
  if (button) {
    input.value = button.textContent;
    input.focus();
    form.requestSubmit();
  }
});
