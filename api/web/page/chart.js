// A chart of a value over time.

import { h, s } from "./dom.js";

const WIDTH = 600;
const HEIGHT = 120;
const MAX_STEPS = 4; // of the vertical scale

/** The steps of a scale of milliseconds, whose multiples are round in seconds, minutes or hours. */
export const TIME_STEPS = [
  1, 2, 5, 10, 20, 50, 100, 200, 500,
  ...[1, 2, 5, 10, 20, 30, 60, 120, 300, 600, 1200, 1800].map((seconds) => seconds * 1000),
  ...[1, 2, 5, 12, 24].map((hours) => hours * 3_600_000),
];

/**
 * Returns round values from 0 up to the first one that is at least max. They are one of the given steps apart, or
 * 1, 2 or 5 times a power of ten if none is large enough.
 * @param {number} max @param {number[]} [steps] ascending
 */
export function scale(max, steps = []) {
  const least = Math.max(max / MAX_STEPS, 1);
  const power = 10 ** Math.floor(Math.log10(least));
  const step = [...steps, power, 2 * power, 5 * power].find((n) => n >= least) ?? 10 * power;
  return Array.from({ length: Math.max(Math.ceil(max / step), 1) + 1 }, (_, i) => i * step);
}

/**
 * Reduces points to at most n by averaging neighbours.
 * @param {{x: number, y: number}[]} points @param {number} n
 */
export function downsample(points, n) {
  if (points.length <= n) return points;
  const out = [];
  for (let i = 0; i < n; i++) {
    const bin = points.slice(Math.floor(i * points.length / n), Math.floor((i + 1) * points.length / n));
    out.push({
      x: bin.reduce((sum, p) => sum + p.x, 0) / bin.length,
      y: bin.reduce((sum, p) => sum + p.y, 0) / bin.length,
    });
  }
  return out;
}

/**
 * @param {{title: string, about: string, points: {x: number, y: number}[], format: (y: number) => string, span: string,
 *   mark?: number, steps?: number[], ends?: string[]}} o
 * mark draws a horizontal line for comparison, steps are those of the scale, and ends label a horizontal axis that is
 * not time
 */
export function chart(o) {
  const points = downsample(o.points, 240);
  const figure = h("figure", { class: "chart" },
    h("figcaption", {}, h("b", {}, o.title), h("span", { class: "about" }, o.about)));
  if (points.length < 2) {
    figure.append(h("p", { class: "quiet" }, "The chart appears after a few more blocks."));
    return figure;
  }
  const ys = points.map((p) => p.y).concat(o.mark === undefined ? [] : [o.mark]);
  const ticks = scale(Math.max(...ys), o.steps);
  const top = ticks[ticks.length - 1];
  const level = (/** @type {string} */ kind, /** @type {number} */ y) =>
    s("line", { class: kind, x1: 0, x2: WIDTH, y1: HEIGHT - y / top * HEIGHT, y2: HEIGHT - y / top * HEIGHT });
  const [first, last] = [points[0].x, points[points.length - 1].x];
  const at = (/** @type {{x: number, y: number}} */ p) =>
    `${((p.x - first) / (last - first || 1) * WIDTH).toFixed(1)} ${(HEIGHT - p.y / top * HEIGHT).toFixed(1)}`;
  const line = "M" + points.map(at).join("L");
  const now = o.points[o.points.length - 1].y;
  const drawing = s("svg", {
    viewBox: `0 0 ${WIDTH} ${HEIGHT}`, preserveAspectRatio: "none", role: "img",
    "aria-label": `${o.title}: ${o.format(now)} now, between ${o.format(Math.min(...points.map((p) => p.y)))} and `
      + `${o.format(Math.max(...points.map((p) => p.y)))} over ${o.span}`,
  },
    s("path", { class: "area", d: `${line}L${WIDTH} ${HEIGHT}L0 ${HEIGHT}Z` }),
    ticks.map((y) => level("grid", y)),
    o.mark !== undefined && level("mark", o.mark),
    s("path", { class: "line", d: line }));
  const label = (/** @type {number} */ y) => (y === 0 ? "0" : o.format(y).replace(/\.0+\b/, ""));
  const [left, right] = o.ends ?? [o.span + " ago", "now"];
  figure.append(h("div", { class: "plot" },
    h("div", { class: "scale", "aria-hidden": "true" }, ticks.map((y) => h("span", {}, label(y)))),
    drawing,
    h("div", { class: "axis" },
      h("span", {}, left),
      h("span", { class: "value" }, o.format(now)),
      h("span", {}, right))));
  return figure;
}
