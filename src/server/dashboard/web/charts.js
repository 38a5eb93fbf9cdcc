// Draws the charts of request rate, hit rate, latency, errors, memory and evictions.

import { element, find, render } from "./dom.js";
import { bytes, count, microseconds, percent, timeOfDay } from "./format.js";
import { HISTORY_MS, extendHistory, history } from "./history.js";
import { ringStoreOf } from "./ring_store.js";
import { note } from "./widgets.js";

/** @import { Chart as ChartClass, ChartOptions } from "chart.js" */
/** @import { Value } from "./format.js" */
/** @import { Rates } from "./rates.js" */
/** @import { Stats } from "./types.js" */

/**
 * @typedef {object} Series
 * @property {string} label
 * @property {string} color A name in style.css.
 * @property {(rates: Rates, stats: Stats) => Value} of
 * @property {boolean} [isOptional] The series is shown only if the history has a value for it. A panel without a series is hidden.
 *
 * @typedef {object} Panel
 * @property {string} id
 * @property {(value: Value) => string} format
 * @property {Series[]} series
 * @property {string} [idle] What a gap in the first series means.
 */

/** chart.min.js defines this global, unless the build had no Chart.js. */
const { Chart } = /** @type {{Chart?: typeof ChartClass}} */ (/** @type {unknown} */ (globalThis));

const WINDOW_MS_MIN = 60_000;
const TICK_STEPS_MS = [30_000, 60_000, 120_000, 300_000];
const TICKS_MAX = 3;
/** A label in this part of the time axis would be cut off by the right edge. */
const UNLABELLED_FRACTION = 0.13;
/** A line that covers less of the time axis is hard to see, and that of a single point has no length, so their points get dots. */
const VISIBLE_FRACTION = 0.02;
const DOT_RADIUS = 3;

/**
 * @param {string} label
 * @param {string} color
 * @param {(stats: Stats) => number | undefined} read
 * @returns {Series}
 */
function evictionSeries(label, color, read) {
  return { label, color, isOptional: true, of: (rates) => rates.perSecond(read) };
}

/** @type {Panel[]} */
const PANELS = [
  { id: "requests", format: count, series: [{ label: "per second", color: "accent", of: (rates) => rates.clients.requests }] },
  { id: "hit-rate", format: percent, idle: "No reads", series: [
    { label: "of reads", color: "good", isOptional: true, of: (rates) => rates.hitRate }] },
  { id: "latency", format: microseconds, idle: "Nothing served", series: [
    { label: "median", color: "accent", of: (rates) => rates.clients.p50Us },
    { label: "99th percentile", color: "violet", of: (rates) => rates.clients.p99Us }] },
  { id: "errors", format: count, series: [
    { label: "error replies/s", color: "bad", of: (rates) => rates.clients.errors },
    { label: "backend failures/s", color: "warn", isOptional: true,
      of: (rates, stats) => stats.backends.length > 0 ? rates.backendFailures : undefined }] },
  { id: "memory", format: bytes, series: [
    { label: "process", color: "accent", of: (_, stats) => stats.process.resident_memory_bytes },
    { label: "embedded store", color: "violet", isOptional: true, of: (_, stats) => stats.store.bytes },
    { label: "managed server", color: "warn", isOptional: true, of: (_, { ring_store: store }) => store?.server ? store.bytes : undefined },
    { label: "near caches", color: "good", isOptional: true, of: (_, stats) => stats.near_caches?.bytes }] },
  { id: "evictions", format: count, series: [
    evictionSeries("embedded store", "violet", (stats) => ringStoreOf(stats).isEmbedded ? undefined : stats.store.evictions),
    evictionSeries("flash tier", "warn", (stats) => stats.store.extstore_objects_evicted),
    evictionSeries("near caches", "good", (stats) => stats.near_caches?.evictions),
    evictionSeries("ring store", "bad", (stats) => ringStoreOf(stats).durable ? undefined : stats.ring_store?.evictions)] },
];

/** @type {ChartClass<"line">[]} */
const charts = [];

/**
 * Returns the name of a series in the history.
 * @param {Panel} panel
 * @param {string} label
 */
function nameOf(panel, label) {
  return `${panel.id}/${label}`;
}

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
  const step = TICK_STEPS_MS.find((size) => toMs - fromMs <= size * TICKS_MAX) ?? HISTORY_MS;
  const first = Math.ceil(fromMs / step) * step;
  const last = toMs - (toMs - fromMs) * UNLABELLED_FRACTION;
  return Array.from({ length: Math.floor((last - first) / step) + 1 }, (_, index) => ({ value: first + index * step }));
}

/**
 * Returns a power of two as the distance between the labels of sizes, so that they are round in binary units.
 * @param {Panel} panel
 */
function byteStep(panel) {
  const sizes = panel.series.flatMap(({ label }) => history.map(({ values }) => values[nameOf(panel, label)] ?? 0));
  return 2 ** Math.ceil(Math.log2(Math.max(TICKS_MAX, ...sizes) / TICKS_MAX));
}

/** Returns the first and the last time of the time axis. */
function timeAxis() {
  const toMs = history.at(-1)?.atMs ?? Date.now();
  return [Math.min(history[0]?.atMs ?? toMs, toMs - WINDOW_MS_MIN), toMs];
}

/**
 * Returns the radius of each point. Hit rate and latency have gaps while no request arrives, so a burst is a short line.
 * @param {{x: number, y: number | null}[]} data
 */
function dotRadii(data) {
  const [fromMs, toMs] = timeAxis();
  const radii = data.map(() => 0);
  let start = 0;
  data.forEach(({ x, y }, index) => {
    if (y === null) {
      start = index + 1;
    } else if ((data[index + 1]?.y ?? null) === null && x - data[start].x < VISIBLE_FRACTION * (toMs - fromMs)) {
      radii.fill(DOT_RADIUS, start, index + 1);
    }
  });
  return radii;
}

/**
 * Explains a readout without a value.
 * @param {Panel} panel
 * @param {{x: number, y: number | null}[]} data
 */
function idleNote({ idle }, data) {
  // The latest point has no values at all after a failed or a first reading.
  const isIdle = idle !== undefined && data.at(-1)?.y === null && Object.keys(history.at(-1)?.values ?? {}).length > 0;
  const last = data.findLast(({ y }) => y !== null) ?? data[0];
  return isIdle && element("span", "idle", `${idle} since ${timeOfDay(last.x)}`);
}

/**
 * @param {Panel} panel
 * @returns {ChartOptions<"line">}
 */
function optionsOf(panel) {
  const [fromMs, toMs] = timeAxis();
  const ticks = { color: colorOf("muted"), font: { size: 11, family: getComputedStyle(document.body).fontFamily } };
  return {
    animation: false,
    maintainAspectRatio: false,
    interaction: { mode: "index", intersect: false },
    layout: { padding: { right: DOT_RADIUS + 1 } },
    elements: { line: { borderWidth: 1.75, borderJoinStyle: "round" } },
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
        ticks: { ...ticks, padding: 6, maxTicksLimit: TICKS_MAX + 1, stepSize: panel.format === bytes ? byteStep(panel) : undefined,
          callback: (value) => panel.format(Number(value)) },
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
  const valuesOf = (/** @type {string} */ label) => history.map(({ atMs, values }) => ({ x: atMs, y: values[nameOf(panel, label)] ?? null }));
  const shown = panel.series.map((series) => ({ ...series, data: valuesOf(series.label) }))
    .filter(({ isOptional, data }) => !isOptional || data.some(({ y }) => y !== null));
  find(`#${panel.id}`, HTMLElement).hidden = shown.length === 0;
  render(`#${panel.id} .readout`, ...shown.map(({ label, color, data }) => element("div", "",
    element("b", "", panel.format(data.at(-1)?.y)),
    element("small", "", element("span", `swatch ${color}`), label))), shown.length > 0 && idleNote(panel, shown[0].data));

  if (!Chart) {
    render(`#${panel.id} .plot`, note("This kvferry was built without Chart.js, so it draws no charts."));
    return;
  }
  charts[index] ??= new Chart(find(`#${panel.id} canvas`, HTMLCanvasElement),
    { type: "line", data: { datasets: [] }, options: optionsOf(panel) });
  const chart = charts[index];
  chart.options = optionsOf(panel);
  chart.data.datasets.splice(shown.length);
  shown.forEach(({ label, color, data }, series) => {
    chart.data.datasets[series] ??= { data: [], fill: series === 0, clip: false };
    Object.assign(chart.data.datasets[series], {
      label,
      data,
      pointRadius: dotRadii(data),
      pointBackgroundColor: colorOf(color),
      borderColor: colorOf(color),
      backgroundColor: `${colorOf(color)}1f`,
    });
  });
  chart.update();
}

/**
 * Adds a point to each chart.
 * @param {Rates | null} rates Null leaves a gap.
 * @param {Stats | null} stats
 */
export function extendCharts(rates, stats) {
  extendHistory(Object.fromEntries(rates && stats ?
    PANELS.flatMap((panel) => panel.series.map(({ label, of }) => [nameOf(panel, label), of(rates, stats) ?? undefined])) : []));
  PANELS.forEach(drawPanel);
}

matchMedia("(prefers-color-scheme: dark)").addEventListener("change", () => PANELS.forEach(drawPanel));
