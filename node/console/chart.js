// Charts as SVG. Positions are percentages and only lines stretch, so text keeps its size and a resize
// redraws nothing.
import { svg } from "./view.js";
import { date, hour } from "./words.js";

const TICK_SECONDS = [1, 5, 10, 30, 60, 120, 300, 600, 1800, 3600, 10800, 21600, 43200, 86400];

const round = value => Math.round(value * 100) / 100;
const at = value => `${round(value)}%`;

/** Maps from..to onto low..high, and keeps other values within them. */
export const scale =
  (from, to, low = 0, high = 100) =>
  value =>
    low + (high - low) * Math.max(0, Math.min(1, (value - from) / (to - from || 1)));

/** @param name  for screen readers; without it, the text beside the chart must say the same */
export const chart = (kind, name, ...children) =>
  svg(
    "svg",
    { class: `chart ${kind}`, ...(name ? { role: "img", "aria-label": name } : { "aria-hidden": "true" }) },
    children,
  );
export const label = (x, y, text, kind, dx = 0, dy = 4) =>
  svg("text", { x: at(x), y: at(y), dx, dy, class: kind }, text);
export const across = (y, kind) => svg("line", { x1: 0, x2: "100%", y1: at(y), y2: at(y), class: kind });
export const upright = (x, kind, top = 0, bottom = 100) =>
  svg("line", { x1: at(x), x2: at(x), y1: at(top), y2: at(bottom), class: kind });
export const box = (left, right, top, bottom, kind, rx) =>
  svg("rect", {
    x: at(left),
    y: at(top),
    width: at(Math.max(0, right - left)),
    height: at(Math.max(0, bottom - top)),
    class: kind,
    rx,
  });
export const dot = (x, y, r, kind) => svg("circle", { cx: at(x), cy: at(y), r, class: kind });

/** A line through [x, y] points. A null breaks it, because no line may bridge a gap. */
export function curve(points, kind) {
  const d = points
    .map((point, i) => (point ? (points[i - 1] ? `L${point.map(round)}` : `M${point.map(round)}h0`) : ""))
    .join("");
  return svg("svg", { viewBox: "0 0 100 100", preserveAspectRatio: "none" }, svg("path", { d, class: kind }));
}

/** The corners of a staircase that rises from `floor` at each point, and lasts until `end`. */
export const corners = (points, end, floor) => [
  ...points.flatMap(([x, y], i) => [
    [x, points[i - 1]?.[1] ?? floor],
    [x, y],
  ]),
  [end, points.at(-1)[1]],
];
export const FAILING_STAIRS = ["f-harm-soft", "l-harm"];
export const staircase = (points, end, floor, fill = "f-wash", line = "l-new") =>
  points.length > 0 && [
    curve([...corners(points, end, floor), [end, floor]], fill),
    curve(corners(points, end, floor), line),
  ];

/**
 * Round times between the two, where their text fits: on a phone a letter is 2 % wide, and every other time
 * is left out.
 */
export function ticks(from, to) {
  const step =
      1000 *
      (TICK_SECONDS.find(seconds => seconds * 6000 >= to - from) ??
        86400 * Math.ceil((to - from) / 86400 / 6000)),
    found = [];
  for (let time = Math.ceil(from / step) * step; time < to; time += step) {
    const text =
      step >= 86400000
        ? date(time)
        : step < 60000
          ? hour(time, true).replace(/.* /, "")
          : hour(time).replace(/^\d+-/, "");
    found.push({ x: scale(from, to)(time), text, kind: (time / step) % 2 ? "mid wide" : "mid" });
  }
  return found.filter(({ x, text }) => Math.min(x, 100 - x) > text.length);
}
export const timeAxis = (from, to) =>
  ticks(from, to).map(({ x, text, kind }) => label(x, 100, text, kind, 0, 18));

/** A bar made of [count, class] parts. A part that isn't zero stays visible. */
export function meter(parts, total, kind = "") {
  let left = 0;
  return svg(
    "svg",
    { class: `meter ${kind}`, "aria-hidden": "true" },
    parts
      .filter(([many]) => many > 0)
      .map(([many, fill]) => box(left, (left += Math.max(1, scale(0, total)(many))), 0, 100, fill)),
  );
}
