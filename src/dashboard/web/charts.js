// Draws the charts of request rate, hit rate, latency and errors, and keeps their history.

import { element, find, render } from "./dom.js";
import { count, microseconds, percent, timeOfDay } from "./format.js";

/** @import { Chart as ChartClass, ChartOptions } from "chart.js" */
/** @import { Value } from "./format.js" */
/** @import { Rates } from "./rates.js" */

/**
 * @typedef {object} Panel
 * @property {string} id
 * @property {(value: Value) => string} format
 * @property {{label: string, color: string, of: (rates: Rates) => number | null}[]} series The colors are names in style.css.
 */

/** chart.min.js defines this global. */
const { Chart } = /** @type {{Chart: typeof ChartClass}} */ (/** @type {unknown} */ (globalThis));

const WINDOW_MS_MIN = 60_000;
const WINDOW_MS_MAX = 15 * 60_000;
const TICK_STEPS_MS = [30_000, 60_000, 120_000, 300_000];
const TICKS_MAX = 3;
/** A label in this part of the time axis would be cut off by the right edge. */
const UNLABELLED_FRACTION = 0.13;

/** @type {Panel[]} */
const PANELS = [
  { id: "requests", format: count, series: [{ label: "per second", color: "accent", of: (rates) => rates.clients.requests }] },
  { id: "hit-rate", format: percent, series: [{ label: "at backends and the store", color: "good", of: (rates) => rates.hitRate }] },
  { id: "latency", format: microseconds, series: [
    { label: "median", color: "accent", of: (rates) => rates.clients.p50Us },
    { label: "99th percentile", color: "violet", of: (rates) => rates.clients.p99Us }] },
  { id: "errors", format: count, series: [
    { label: "error replies/s", color: "bad", of: (rates) => rates.clients.errors },
    { label: "backend failures/s", color: "warn", of: (rates) => rates.backendFailures }] },
];

/** @type {{atMs: number, values: (number | null)[][]}[]} The values are indexed by panel, then by series. */
let history = [];
/** @type {ChartClass<"line">[]} */
const charts = [];

/** @param {string} name */
function colorOf(name) {
  return getComputedStyle(document.documentElement).getPropertyValue(`--${name}`).trim();
}

/**
 * Returns the round times between two instants that get a label.
 * @param {number} fromMs
 * @param {number} toMs
 */
function timeTicks(fromMs, toMs) {
  const step = TICK_STEPS_MS.find((size) => toMs - fromMs <= size * TICKS_MAX) ?? WINDOW_MS_MAX;
  const first = Math.ceil(fromMs / step) * step;
  const last = toMs - (toMs - fromMs) * UNLABELLED_FRACTION;
  return Array.from({ length: Math.floor((last - first) / step) + 1 }, (_, index) => ({ value: first + index * step }));
}

/**
 * @param {Panel} panel
 * @returns {ChartOptions<"line">}
 */
function optionsOf(panel) {
  const toMs = history.at(-1)?.atMs ?? Date.now();
  const fromMs = Math.min(history[0]?.atMs ?? toMs, toMs - WINDOW_MS_MIN);
  const ticks = { color: colorOf("muted"), font: { size: 11, family: getComputedStyle(document.body).fontFamily } };
  return {
    animation: false,
    maintainAspectRatio: false,
    interaction: { mode: "index", intersect: false },
    elements: { point: { radius: 0 }, line: { borderWidth: 1.75, borderJoinStyle: "round" } },
    scales: {
      x: {
        type: "linear", min: fromMs, max: toMs, grid: { display: false, drawBorder: false },
        afterBuildTicks: (axis) => { axis.ticks = timeTicks(fromMs, toMs); },
        // Fixed margins keep the plot from changing its width whenever a label reaches an edge.
        afterFit: (axis) => { axis.paddingLeft = axis.paddingRight = 0; },
        ticks: { ...ticks, maxRotation: 0, callback: (value) => timeOfDay(Number(value)) },
      },
      y: {
        min: 0, suggestedMax: 1, grid: { color: colorOf("line"), drawBorder: false, drawTicks: false },
        ticks: { ...ticks, padding: 6, maxTicksLimit: 4, callback: (value) => panel.format(Number(value)) },
      },
    },
    plugins: {
      legend: { display: false },
      tooltip: { callbacks: {
        title: ([item]) => timeOfDay(item.parsed.x),
        label: (item) => ` ${panel.format(item.parsed.y)} ${item.dataset.label}`,
      } },
    },
  };
}

/**
 * @param {Panel} panel
 * @param {number} index
 */
function drawPanel(panel, index) {
  const latest = history.at(-1)?.values[index];
  render(`#${panel.id} .readout`, ...panel.series.map(({ label, color }, series) => element("div", "",
    element("b", "", panel.format(latest?.[series])),
    element("small", "", element("span", `swatch ${color}`), label))));

  charts[index] ??= new Chart(find(`#${panel.id} canvas`, HTMLCanvasElement),
    { type: "line", data: { datasets: [] }, options: optionsOf(panel) });
  const chart = charts[index];
  chart.options = optionsOf(panel);
  panel.series.forEach(({ label, color }, series) => {
    chart.data.datasets[series] ??= { label, data: [], fill: series === 0 };
    Object.assign(chart.data.datasets[series], {
      data: history.map(({ atMs, values }) => ({ x: atMs, y: values[index][series] })),
      borderColor: colorOf(color),
      backgroundColor: `${colorOf(color)}1f`,
    });
  });
  chart.update();
}

/**
 * Adds a point to each chart.
 * @param {Rates | null} rates Null leaves a gap.
 */
export function extendCharts(rates) {
  const atMs = Date.now();
  history = history.filter((point) => point.atMs < atMs && point.atMs >= atMs - WINDOW_MS_MAX);
  history.push({ atMs, values: PANELS.map((panel) => panel.series.map((series) => rates && series.of(rates))) });
  PANELS.forEach(drawPanel);
}

matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => PANELS.forEach(drawPanel));
