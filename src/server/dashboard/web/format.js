// Formats numbers for display. Null stands for a value that was not measured.

/** @typedef {number | null | undefined} Value */

export const NO_VALUE = "–";

const DIGITS = new Intl.NumberFormat("en-US", { maximumSignificantDigits: 3 });
const COMPACT = new Intl.NumberFormat("en-US", { maximumSignificantDigits: 3, notation: "compact" });
const TIME_OF_DAY = new Intl.DateTimeFormat("en-GB", { timeStyle: "medium" });
const DAY = new Intl.DateTimeFormat("en-GB", { day: "numeric", month: "short" });
/** @type {[string, number][]} */
const TIME_UNITS = [["s", 1], ["min", 60], ["h", 3600], ["d", 86_400]];

/**
 * Returns a function that writes a value in the largest of `units` that does not exceed it.
 * @param {[string, number][]} units Names and sizes, the smallest first.
 * @returns {(value: Value) => string}
 */
function inUnits(units) {
  return (value) => {
    if (typeof value !== "number") {
      return NO_VALUE;
    }
    const [name, size] = units.findLast((unit) => unit[1] <= value) ?? units[0];
    return `${DIGITS.format(value / size)} ${name}`;
  };
}

export const microseconds = inUnits([["µs", 1], ["ms", 1e3], ["s", 1e6]]);
export const bytes = inUnits([["B", 1], ["KiB", 2 ** 10], ["MiB", 2 ** 20], ["GiB", 2 ** 30], ["TiB", 2 ** 40]]);

/**
 * Writes a duration in its two largest units, such as "1 min 28 s".
 * @param {Value} value
 */
export function seconds(value) {
  if (typeof value !== "number") {
    return NO_VALUE;
  }
  const index = TIME_UNITS.findLastIndex(([, size]) => size <= value);
  if (index < 1) {
    return `${DIGITS.format(value)} s`;
  }
  const [[restName, restSize], [name, size]] = TIME_UNITS.slice(index - 1);
  const rest = Math.floor(value % size / restSize);
  return `${Math.floor(value / size)} ${name}${rest > 0 ? ` ${rest} ${restName}` : ""}`;
}

/** @param {Value} value */
export function count(value) {
  return typeof value === "number" ? COMPACT.format(value) : NO_VALUE;
}

/** @param {Value} fraction */
export function percent(fraction) {
  return typeof fraction === "number" ? `${DIGITS.format(fraction * 100)}%` : NO_VALUE;
}

/** @param {number} unixMs */
export function timeOfDay(unixMs) {
  return TIME_OF_DAY.format(unixMs);
}

/**
 * Writes a local time, with its date unless that is today.
 * @param {number} unixSeconds
 */
export function instant(unixSeconds) {
  const date = new Date(unixSeconds * 1000);
  const day = date.toDateString() === new Date().toDateString() ? "" : `${DAY.format(date)} `;
  return day + TIME_OF_DAY.format(date);
}

/**
 * @param {number} number
 * @param {string} noun A noun whose plural ends in "s".
 */
export function plural(number, noun) {
  return `${count(number)} ${noun}${number === 1 ? "" : "s"}`;
}
