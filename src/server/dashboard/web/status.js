// Shows the state of the process and of the connection to it: the header, and the banners below it.

import { HttpError } from "./api.js";
import { stateOf } from "./backend_state.js";
import { element, render } from "./dom.js";
import { bytes, instant, plural, seconds } from "./format.js";
import { listedBackends } from "./ring_store.js";
import { badge, banner } from "./widgets.js";

/** @import { Problem } from "./health.js" */
/** @import { Rates } from "./rates.js" */
/** @import { Stats } from "./types.js" */

/** The Unix time of the figures that the page shows, or 0 if it shows none. */
let shownAtMs = 0;

/**
 * @param {Problem[]} problems The worst first.
 * @param {number} unchecked The number of backends whose health is unknown.
 */
function verdict(problems, unchecked) {
  if (problems.length > 0) {
    return badge(problems[0].tone, plural(problems.length, "problem"));
  }
  return unchecked > 0 ? badge("muted", `${plural(unchecked, "backend")} unchecked`) : badge("good", "healthy");
}

/**
 * @param {Stats} stats
 * @param {Rates | null} rates
 * @param {Problem[]} problems The worst first.
 */
export function showLive(stats, rates, problems) {
  const { process } = stats;
  shownAtMs = Date.now();
  const facts = [location.host, `version ${process.version}`, `up ${seconds(process.uptime_seconds)}`,
    `${plural(process.workers, "worker")} on ${process.io}`, `${bytes(process.resident_memory_bytes)} of memory`,
    `configuration ${process.config_digest}`];
  render("#facts", ...facts.map((fact) => element("li", "", fact)));
  render("#connection", process.draining ? badge("warn", "draining") : badge("good", "live"));
  render("#verdict", verdict(problems, listedBackends(stats, rates).filter((backend) => stateOf(backend) === "unchecked").length));
  render("#banners", ...problems.map(({ tone, title, advice }) => banner(tone, title, ...advice)));
  document.body.classList.remove("stale");
}

/** @param {unknown} error */
export function failureText(error) {
  return error instanceof HttpError ? `The server answered ${error.message}.` : `${location.host} does not answer.`;
}

/** @param {unknown} error */
export function showDisconnected(error) {
  render("#verdict");
  render("#connection", badge("bad", "disconnected"));
  render("#banners", banner("bad", failureText(error),
    shownAtMs > 0 && `These figures are out of date: they are from ${instant(shownAtMs / 1000)}. `,
    "Check that kvferry is running and that its admin port is reachable. The page keeps trying."));
  document.body.classList.add("stale");
}

export function showSignedOut() {
  shownAtMs = 0;
  document.body.classList.remove("stale");
  render("#facts", element("li", "", location.host));
  render("#verdict");
  render("#connection");
  render("#banners");
}
