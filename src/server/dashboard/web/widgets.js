// The tables, badges and messages that the sections share.

import { element } from "./dom.js";
import { count, percent } from "./format.js";

/** @import { Child } from "./dom.js" */
/** @typedef {"good" | "warn" | "bad" | "muted"} Tone */

/**
 * @template Row
 * @typedef {object} Column
 * @property {string} title
 * @property {(row: Row) => Child | Child[]} cell
 * @property {string} [classes] "number" aligns right, "text" always wraps, "unbroken" never does,
 *   and "detail" hides the column on a narrow screen.
 * @property {string} [help]
 */

/** @type {Record<string, Tone>} The states of backends and ring nodes. Any other state is a transition. */
const STATE_TONES = {
  up: "good", serving: "good", down: "bad", ejected: "bad", store_down: "bad", left: "muted", unknown: "muted",
  foreign: "bad", stranger: "bad", replaced: "bad", mismatched: "bad",
  unchecked: "muted", refuses_writes: "bad", refuses_requests: "bad",
};

/**
 * @param {Tone} tone
 * @param {string} text
 */
export function badge(tone, text) {
  return element("span", `badge ${tone}`, text);
}

/** @param {string} state */
export function stateBadge(state) {
  return badge(STATE_TONES[state] ?? "warn", state.replaceAll("_", " "));
}

/**
 * @param {Tone} tone
 * @param {string} title
 * @param {Child[]} advice
 */
export function banner(tone, title, ...advice) {
  return element("p", `banner ${tone}`, element("b", "", title), " ", element("span", "", ...advice));
}

/** @param {Child[]} children */
export function note(...children) {
  return element("p", "note", ...children);
}

/** @param {string} text */
export function code(text) {
  return element("code", "", text);
}

/** @param {Child[]} children */
export function muted(...children) {
  return element("span", "muted", ...children);
}

/**
 * Shows a number that should be zero, and highlights it if it is not.
 * @param {number | null | undefined} value
 */
export function failures(value) {
  return element("span", value ? "bad" : "", count(value));
}

/** @param {number} fraction */
export function share(fraction) {
  const bar = element("progress", "detail");
  bar.value = fraction;
  return [percent(fraction), bar];
}

/**
 * @template Row
 * @param {Column<Row>[]} columns
 * @param {{heading?: Child[], rows: Row[]}[]} groups
 * @param {(row: Row) => Child} [remarkOf] Returns what is shown below a row, across all columns.
 */
export function groupedTable(columns, groups, remarkOf) {
  const titles = columns.map(({ title, classes = "", help = "" }) =>
    Object.assign(element("th", classes, title), { title: help }));
  const spanning = (/** @type {HTMLTableCellElement} */ cell) => Object.assign(cell, { colSpan: columns.length });
  const linesOf = (/** @type {Row} */ row) => {
    const remark = remarkOf?.(row);
    return [element("tr", "", ...columns.map(({ cell, classes = "" }) => element("td", classes, ...[cell(row)].flat()))),
      remark && element("tr", "remark", spanning(element("td", "", remark)))];
  };
  const bodies = groups.map(({ heading, rows }) => element("tbody", "",
    heading && element("tr", "", spanning(element("th", "", ...heading))), ...rows.flatMap(linesOf)));
  return element("div", "scroll", element("table", "", element("thead", "", element("tr", "", ...titles)), ...bodies));
}

/**
 * @template Row
 * @param {Column<Row>[]} columns
 * @param {Row[]} rows
 */
export function table(columns, rows) {
  return groupedTable(columns, [{ rows }]);
}
