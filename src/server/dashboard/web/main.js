// Polls the admin server and passes its answers to the sections. It asks for the token when the server requires one.

import { HttpError, hasToken, hasUnsendableToken, isTokenOnTrial, keepToken, read, setToken } from "./api.js";
import { judgeBackends } from "./backend_state.js";
import { extendCharts } from "./charts.js";
import { showCommands } from "./commands.js";
import { find, render } from "./dom.js";
import { refreshExplanation, showPlacement } from "./explain.js";
import { findProblems } from "./health.js";
import { forgetHistory } from "./history.js";
import { showBigKeys, showHotKeys } from "./keys.js";
import { showListeners } from "./listeners.js";
import { showPools } from "./pools.js";
import { ratesBetween } from "./rates.js";
import { showRing } from "./ring.js";
import { showSlowLog } from "./slow_log.js";
import { failureText, showDisconnected, showLive, showSignedOut } from "./status.js";
import { showStores } from "./stores.js";
import { note } from "./widgets.js";

/** @import { Reading } from "./rates.js" */

const POLL_MS = 2000;
/** Rates need two readings, so the second one follows sooner. */
const FIRST_POLL_MS = 500;
/** The page calls itself out of date while a refresh takes longer than this. */
const REFRESH_MS_MAX = 5000;
const LIST_ROWS_MAX = 10;

const signIn = find("#sign-in", HTMLFormElement);
const signOut = find("#sign-out", HTMLButtonElement);
const tokenInput = find("#token", HTMLInputElement);
const data = find("#data", HTMLElement);

/** @type {Reading | null} */
let previous = null;

/**
 * Refreshes a section that has a route of its own. A failure affects only that section.
 * @template Answer
 * @param {string} selector
 * @param {string} path
 * @param {(answer: Answer) => void} show
 */
async function refreshSection(selector, path, show) {
  try {
    show(await read(path));
  } catch (error) {
    if (error instanceof HttpError) {
      render(selector, note(`The server answered ${error.message}. If a reverse proxy is in front of it, let it pass /${path.split("?")[0]}.`));
    } else {
      render(selector, note(`This section could not be loaded (${error}). The page will try again.`));
    }
  }
}

async function refresh() {
  /** @type {Reading} */
  const reading = { stats: await read("stats.json"), atMs: performance.now() };
  keepToken();
  const rates = ratesBetween(previous, reading);
  judgeBackends(reading.stats, rates);
  const problems = findProblems(rates && previous && previous.stats, reading.stats, rates);
  previous = reading;
  data.hidden = false;
  signOut.hidden = !hasToken();
  showLive(reading.stats, rates, problems);
  extendCharts(rates, reading.stats);
  showCommands(rates, reading.stats.convergence !== undefined);
  showPools(reading.stats, rates);
  showStores(reading.stats, rates);
  showPlacement(reading.stats);
  showListeners(reading.stats.listeners, rates);
  await Promise.all([
    refreshSection("#ring", "ring.json", showRing),
    refreshSection("#hot-keys", `hotkeys?per=pool&count=${LIST_ROWS_MAX}`, showHotKeys),
    refreshSection("#big-keys", `bigkeys?per=pool&count=${LIST_ROWS_MAX}`, showBigKeys),
    refreshSection("#slow-log", `slowlog?count=${LIST_ROWS_MAX}`, showSlowLog),
    refreshExplanation(),
  ]);
}

/**
 * Returns why the page must ask for a token, which is empty if it has none. Returns null if it must only try again.
 * @param {unknown} error
 */
function tokenFault(error) {
  if (hasUnsendableToken()) {
    return "This token has a control character, which may have been copied with it. Copy only the token, and try again.";
  }
  if (error instanceof HttpError && error.status === 401) {
    return hasToken() ? "The server refused this token. Check it and try again." : "";
  }
  return isTokenOnTrial() ? `${failureText(error)} Check the token and the server, and try again.` : null;
}

/** @param {string} reason */
function askForToken(reason) {
  render("#token-refused", reason);
  setToken("");
  forgetHistory();
  showSignedOut();
  data.hidden = signOut.hidden = true;
  signIn.hidden = false;
  tokenInput.focus();
}

/** Refreshes the page until the server asks for a token. */
async function poll() {
  const isFirst = previous === null;
  const overdue = setTimeout(() => showDisconnected(null), REFRESH_MS_MAX);
  try {
    await refresh();
  } catch (error) {
    previous = null;
    const fault = tokenFault(error);
    if (fault !== null) {
      askForToken(fault);
      return;
    }
    showDisconnected(error);
    extendCharts(null, null);
  } finally {
    clearTimeout(overdue);
  }
  setTimeout(poll, isFirst && previous ? FIRST_POLL_MS : POLL_MS);
}

signIn.addEventListener("submit", (event) => {
  event.preventDefault();
  setToken(tokenInput.value.trim());
  signIn.reset();
  signIn.hidden = true;
  poll();
});

signOut.addEventListener("click", () => {
  setToken("");
  location.reload();
});

document.title = `kvferry · ${location.host}`;
poll();
