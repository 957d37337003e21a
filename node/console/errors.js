// A rollout's error rate, beside the old version's and the limit.
import {
  FAILING_STAIRS,
  across,
  box,
  chart,
  curve,
  dot,
  label,
  scale,
  staircase,
  timeAxis,
  upright,
} from "./chart.js";
import { body, card, table, unread } from "./parts.js";
import { h } from "./view.js";
import { clock, hour, ms, number, percent, sum } from "./words.js";

const ZERO = 74; // the hosts are drawn below it
const TABLE_ROWS = 30;
const DOTS_MAX = 15; // more would run into each other
const REPORT_MS = 45000; // a host's report covers the checks since its last one, up to this long ago

const newRate = point => (point.requests > 0 ? point.rate_bps / 10000 : null);
const oldRate = point => (point.old_requests > 0 ? point.old_errors / point.old_requests : null);
const limit = point => point.limit_bps / 10000;
const highest = points =>
  Math.max(...points.flatMap(point => [newRate(point), oldRate(point), limit(point)]));
const followsGap = (points, i) => i > 0 && (points[i].has_gap || points[i].from !== points[i - 1].to);

const latest = (points, rate) =>
  rate(
    points.findLast(point => rate(point) !== null && ms(points.at(-1).to) - ms(point.to) < REPORT_MS) ?? {},
  );

/** The stretches of time with data, each as a list of samples {from, to, value}. */
function runs(points, rate) {
  const found = [];
  let run = null;
  points.forEach((point, i) => {
    if (followsGap(points, i) || ms(point.from) - run?.at(-1).to > REPORT_MS) run = null;
    if (rate(point) === null) return;
    if (!run) found.push((run = []));
    run.push({
      from: run.at(-1)?.to ?? ms(point.has_gap ? point.to : point.from),
      to: ms(point.to),
      value: rate(point),
    });
  });
  return found;
}

/** A sample is level over the time that it covers. A slope would show rates that were never measured. */
const levels = (run, x, y) =>
  run.flatMap(({ from, to, value }) => [
    [x(from), y(value)],
    [x(to), y(value)],
  ]);
const stepLine = (found, x, y, line) =>
  curve(
    found.flatMap(run => [null, ...levels(run, x, y)]),
    line,
  );

/** Samples are dots while they are few. A lone sample is always a dot, and has no line. */
function samples(found, x, y, line, fill, radius) {
  const dotted = found.flat().length <= DOTS_MAX ? found : found.filter(run => run.length === 1);
  return [
    stepLine(
      found.filter(run => run.length > 1),
      x,
      y,
      line,
    ),
    dotted.flat().map(({ to, value }) => dot(x(to), y(value), radius, fill)),
  ];
}

/** The three lines, each with its last value. The labels keep `room` between them. */
function rateLines(points, x, y, kind, room) {
  const all = [
    [limit, "", "limit"],
    [oldRate, "ink", "old"],
    [newRate, `${kind} bold`, "new"],
  ];
  let lowest = -Infinity;
  return [
    stepLine(runs(points, limit), x, y, "l-limit"),
    samples(runs(points, oldRate), x, y, "l-old", "f-grey", 2.5),
    samples(runs(points, newRate), x, y, `l-${kind}`, `f-${kind}`, 3.5),
    all
      .map(([rate, ...rest]) => [latest(points, rate), ...rest])
      .filter(([value]) => value !== null)
      .sort(([a], [b]) => b - a)
      .map(([value, text, name]) =>
        label(100, (lowest = Math.max(y(value), lowest + room)), `${percent(value)} ${name}`, text, 8),
      ),
  ];
}

const describe = points =>
  `The latest rate is ${percent(latest(points, newRate))}, ` +
  `the old version's ${percent(latest(points, oldRate))}, and the limit ${percent(latest(points, limit))}.`;

/** The small one beside a verdict. */
export const glance = ({ points = [] }) =>
  points.length > 1 &&
  points.some(point => point.requests > 0) &&
  h(
    "div",
    { class: "glance" },
    chart(
      "",
      describe(points),
      rateLines(
        points,
        scale(ms(points[0].to), ms(points.at(-1).to)),
        scale(0, highest(points), 100, 0),
        "harm",
        26,
      ),
    ),
  );

function errorChart({ points, summary }, events, fails) {
  const from = ms(points[0].from),
    to = ms(points.at(-1).to),
    known = runs(points, newRate);
  const top = highest(points) * 1.15,
    x = scale(from, to),
    y = scale(0, top, ZERO, 0),
    hosts = scale(0, summary.hosts, 100, ZERO + 8);
  const step = [0.001, 0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5].find(one => one * 4 >= top);
  const unknown = [[{ to: from }], ...known].map((run, i) =>
    box(x(run.at(-1).to), x(known[i]?.[0].from ?? to), 0, ZERO, "f-hatch"),
  );
  let pin = -Infinity;
  return chart(
    "h5",
    "Error rates over time",
    curve([[0, 0], ...levels(runs(points, limit).flat(), x, y), [100, 0]], "f-harm-wash"),
    [0, 1, 2, 3, 4]
      .map(i => i * step)
      .filter(rate => rate <= top)
      .map(rate => [across(y(rate), rate ? "grid" : "rule"), label(0, y(rate), percent(rate), "last", -6)]),
    unknown,
    staircase(
      points.map(point => [x(ms(point.to)), hosts(point.hosts)]),
      100,
      100,
      ...(fails ? FAILING_STAIRS : []),
    ),
    across(100, "rule"),
    label(0, 96, "Hosts", "last", -6),
    label(100, 96, `${number(points.at(-1).hosts)} of ${number(summary.hosts)}`, fails ? "harm" : "new", 8),
    events.map(({ timestamp }, i) => [
      upright(x(ms(timestamp)), "rule dotted"),
      dot((pin = Math.max(x(ms(timestamp)), pin + 3)), -6, 8.5, "pin"),
      label(pin, -6, i + 1, "mid ink"),
    ]),
    rateLines(points, x, y, fails || latest(points, newRate) > latest(points, limit) ? "harm" : "new", 5.5),
    timeAxis(from, to),
  );
}

const pointRow = point =>
  h(
    "tr",
    null,
    h("th", { scope: "row" }, clock(point.to)),
    [newRate, oldRate, limit].map(rate => h("td", { class: "r" }, percent(rate(point)))),
  );

/**
 * @param trail  a page of the records to mark, newest first
 * @param fails  the node says so of the running rollout
 */
export function errorCard(progress, trail, fails) {
  const { points = [], error, summary } = progress,
    requests = sum(points.map(point => point.requests));
  if (requests === 0) return error && card("Requests that fail", {}, body(unread(error)));
  const events =
    trail.items
      ?.filter(
        event =>
          !summary.steps.some(
            step => step.is_omitted && event.resource === `${summary.plan_id}/${step.stage_id}`,
          ),
      )
      .reverse() ?? [];
  return card(
    summary.ended_at ? "Requests that failed during the release" : "Requests that fail",
    { about: summary.ended_at ? `It ended at ${clock(summary.ended_at)}.` : describe(points) },
    body(h("div", { class: "axes" }, errorChart(progress, events, fails))),
    trail.error && h("p", { class: "foot" }, `Events are not known: ${trail.error.message}`),
    events.length > 0 &&
      h(
        "ol",
        { class: "foot events" },
        events.map(event => h("li", null, `${hour(event.timestamp)} ${event.text}`)),
      ),
    h(
      "details",
      { "data-id": "table" },
      h("summary", null, "The last checks as a table"),
      table(
        "",
        [["Time"], ["New", "r"], ["Old", "r"], ["Limit", "r"]],
        points.slice(-TABLE_ROWS).reverse().map(pointRow),
      ),
    ),
  );
}
