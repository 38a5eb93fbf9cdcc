// Shows the state of the process and of the connection to it: the header, and the banners below it.

import { HttpError } from "./api.js";
import { element, find, render } from "./dom.js";
import { bytes, plural, seconds } from "./format.js";
import { badge, banner } from "./widgets.js";

/** @import { Problem } from "./health.js" */
/** @import { Stats } from "./types.js" */

/**
 * @param {Stats} stats
 * @param {Problem[]} problems The worst first.
 */
export function showLive({ process }, problems) {
  const facts = [location.host, `version ${process.version}`, `up ${seconds(process.uptime_seconds)}`,
    `${plural(process.workers, "worker")} on ${process.io}`, `${bytes(process.resident_memory_bytes)} of memory`,
    `configuration ${process.config_digest}`];
  render("#facts", ...facts.map((fact) => element("li", "", fact)));
  render("#connection", process.draining ? badge("warn", "draining") : badge("good", "live"));
  render("#verdict", problems.length > 0 ? badge(problems[0].tone, plural(problems.length, "problem")) : badge("good", "healthy"));
  render("#banners", ...problems.map(({ tone, title, advice }) => banner(tone, title, ...advice)));
  find("#data", HTMLElement).classList.remove("stale");
}

/** @param {unknown} error */
export function showDisconnected(error) {
  const cause = error instanceof HttpError ? `The server answered ${error.message}.` : `${location.host} does not answer.`;
  render("#verdict");
  render("#connection", badge("bad", "disconnected"));
  render("#banners", banner("bad", cause,
    "Check that kvferry is running and that its admin port is reachable. The page keeps trying, and its figures are out of date until then."));
  find("#data", HTMLElement).classList.add("stale");
}

export function showSignedOut() {
  render("#facts", element("li", "", location.host));
  render("#verdict");
  render("#connection");
  render("#banners");
}
