// Shows the state of the process and of the connection to it: the header, and the banners below it.

import { HttpError } from "./api.js";
import { element, find, render } from "./dom.js";
import { bytes, plural, seconds } from "./format.js";
import { badge, banner, code } from "./widgets.js";

/** @import { Stats } from "./types.js" */

/** @param {Stats} stats */
export function showLive({ process, backends }) {
  const facts = [location.host, `version ${process.version}`, `up ${seconds(process.uptime_seconds)}`,
    `${plural(process.workers, "worker")} on ${process.io}`, `${bytes(process.resident_memory_bytes)} of memory`];
  const failed = backends.filter((backend) => backend.state !== "up").length;
  render("#facts", ...facts.map((fact) => element("li", "", fact)));
  render("#connection", process.draining ? badge("warn", "draining") : badge("good", "live"));
  render("#banners",
    process.draining && banner("warn", "kvferry is shutting down.", "It finishes the requests in flight, and then exits."),
    failed > 0 && banner("bad", `${failed} of ${plural(backends.length, "backend")} ${failed === 1 ? "is" : "are"} not healthy.`,
      "Check the servers that are marked below; kvferry uses them again once they answer."),
    process.last_reload_error !== "" && banner("warn", "The last reload failed.",
      "The previous configuration still runs. Correct the file and reload again.\n", code(process.last_reload_error)));
  find("#data", HTMLElement).classList.remove("stale");
}

/** @param {unknown} error */
export function showDisconnected(error) {
  const cause = error instanceof HttpError ? `The server answered ${error.message}.` : `${location.host} does not answer.`;
  render("#connection", badge("bad", "disconnected"));
  render("#banners", banner("bad", cause,
    "Check that kvferry is running and that its admin port is reachable. The page keeps trying, and its figures are out of date until then."));
  find("#data", HTMLElement).classList.add("stale");
}

export function showSignedOut() {
  render("#facts", element("li", "", location.host));
  render("#connection");
  render("#banners");
}
