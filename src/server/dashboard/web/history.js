// Keeps the recent values of the charts, and restores them after a reload of the page.

import { load, save } from "./storage.js";

/**
 * @typedef {object} Point
 * @property {number} atMs Unix time.
 * @property {Record<string, number | undefined>} values By the name of the series. A missing value is a gap.
 */

export const HISTORY_MS = 15 * 60_000;
/** The number is the version of the format. The path separates the servers behind one reverse proxy. */
const HISTORY_ITEM = `kvferry-history-1:${location.pathname}`;

/** @returns {Point[]} Damaged points are dropped. */
function restore() {
  try {
    /** @type {Point[]} */
    const stored = JSON.parse(load(HISTORY_ITEM));
    return stored.filter(({ atMs, values }) => [atMs, ...Object.values(values)].every(Number.isFinite));
  } catch {
    return [];
  }
}

/** The oldest point comes first. */
export let history = restore();

/** @param {Point["values"]} values */
export function extendHistory(values) {
  const atMs = Date.now();
  history = [...history.filter((point) => point.atMs < atMs && point.atMs >= atMs - HISTORY_MS), { atMs, values }];
  save(HISTORY_ITEM, JSON.stringify(history));
}

export function forgetHistory() {
  history = [];
  save(HISTORY_ITEM, "");
}
