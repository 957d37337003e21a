// What a release is judged by besides errors: a small chart for each signal, the cross-check, and the
// comparison of answers.
import { across, box, chart, curve, dot, label, meter, scale } from "./chart.js";
import { body, card, link, mark, soft } from "./parts.js";
import { h } from "./view.js";
import { capital, hour, ms, number } from "./words.js";

/**
 * @typedef {{name: string, value?: number | null, baseline?: number | null, limit?: number | null, verdict?:
 *   string}} Signal
 * @typedef {{from: string, to: string, has_gap?: boolean, is_back?: boolean, signals?: Signal[]}} Point
 * @typedef {{name: string, first: number | null, back: number | null, again: number | null}} Sign
 */

// Each has its name, its unit, and the divisor that leads there.
/** @type {Record<string, [string, string, number?]>} */
const SIGNALS = {
  error_rate_bps: ["Errors", " %", 100],
  slow_rate_bps: ["Slow requests", " %", 100],
  refused_rate_bps: ["4xx answers", " %", 100],
  good_answers_per_minute: ["Good answers", "/min"],
  latency_us: ["Latency", " ms", 1000],
  cpu_per_request_us: ["CPU per request", " ms", 1000],
  memory_mb: ["Memory", " MB"],
};
/** @type {Record<string, string>} */
const VERDICTS = { suspect: "risk", exceeded: "harm" }; // no tick: the last check may be long ago
/** @type {Record<string, string>} */
const CROSS_CHECKS = {
  back: "goes without the change for now",
  forward: "was given the change again",
  confirmed: "showed the harm again with the change",
  abandoned: "couldn't go back",
  cured: "recovered without the change, once its readers were restarted",
};
/** @type {Record<string, [string, string]>} */
const COMPARISONS = {
  pending: ["later", "The answers haven't been compared yet"],
  same: ["done", "The answers are the same"],
  different: ["harm", "The answers differ"],
  unmeasured: ["unknown", "The answers couldn't be compared"],
};

/** @param {string} name */
const signalName = name => SIGNALS[name]?.[0] ?? capital(name.replaceAll("_", " "));
/** @param {Signal} signal */
export const isBad = ({ verdict }) => verdict === "suspect" || verdict === "exceeded";

/** @param {string} name @param {number | null | undefined} value */
function amount(name, value) {
  const [, unit = "", divisor = 1] = SIGNALS[name] ?? [];
  return value == null ? "not measured" : number(Number((value / divisor).toPrecision(3))) + unit;
}

/** @param {Signal} signal */
const bounds = ({ name, baseline, limit }) =>
  (baseline == null ? "no baseline" : `baseline ${amount(name, baseline)}`) +
  (limit == null
    ? ""
    : `, ${name === "good_answers_per_minute" ? "minimum" : "limit"} ${amount(name, limit)}`);
/** @param {Signal} signal */
export const signalText = signal =>
  `${signalName(signal.name)} ${amount(signal.name, signal.value)} (${bounds(signal)})`;

/** @param {Signal} signal @param {Point[]} points */
function signalChart(signal, points) {
  const { name, baseline, limit, verdict = "" } = signal,
    values = points.map(point => point.signals?.find(one => one.name === name)?.value ?? null);
  const end = points[points.length - 1].to,
    known = values.filter(value => value !== null);
  const x = scale(ms(points[0].from), ms(end)),
    y = scale(0, 1.1 * Math.max(...known, baseline ?? 0, limit ?? 0), 100, 0),
    kind = isBad(signal) ? "harm" : "new";
  const spots = points.flatMap((point, i) => [
    ...(point.has_gap || point.from !== points[i - 1]?.to ? [null] : []),
    values[i] !== null && [x(ms(point.to)), y(values[i])],
  ]);
  const [lastX, lastY] = spots.filter(Boolean).at(-1) || [];
  return h(
    "li",
    { "data-id": name },
    h(
      "p",
      { class: "say" },
      mark(VERDICTS[verdict], verdict),
      signalName(name),
      h("b", null, amount(name, known.at(-1))),
    ),
    h("small", null, capital(bounds(signal))),
    h(
      "div",
      { class: "strip" },
      chart(
        "h2",
        null,
        points
          .filter(point => point.is_back)
          .map(point => box(x(ms(point.from)), x(ms(point.to)), 0, 100, "f-hatch")),
        across(100, "grid"),
        baseline != null && across(y(baseline), "l-old"),
        limit != null && across(y(limit), "l-limit"),
        curve(spots, `l-${kind}`),
        dot(lastX, lastY, 3, `f-${kind}`),
        label(0, 100, hour(points[0].from, true), "", 0, 16),
        label(100, 100, hour(end, true), "last", 0, 16),
      ),
    ),
  );
}

/** @param {{points?: Point[]}} progress @param {{signals?: Signal[]}} monitor */
export function signalCard({ points = [] }, { signals = [] }) {
  const measured = [...new Set(points.flatMap(point => point.signals ?? []).map(signal => signal.name))];
  return (
    measured.length > 0 &&
    card(
      "Signals",
      { about: "As measured during the release. Grey is the baseline, and the dashed line is the limit." },
      h(
        "ul",
        { class: "signals" },
        measured.map(name => signalChart(signals.find(signal => signal.name === name) ?? { name }, points)),
      ),
    )
  );
}

/** @param {Sign} sign @param {Signal[]} signals */
function signBars({ name, first, back, again }, signals) {
  /** @type {[string, number | null][]} */
  const steps = [
    ["Before", signals.find(signal => signal.name === name)?.baseline ?? null],
    ["With the change", first],
    ["Without it", back],
    ["With it again", again],
  ];
  const top = Math.max(...steps.map(([, value]) => value ?? 0));
  return h(
    "li",
    { "data-id": name },
    h("h3", null, signalName(name)),
    steps.map(([step, value], i) => [
      h("p", { class: "say" }, step, h("b", null, amount(name, value))),
      meter([[value, i % 2 ? "f-new" : "f-grey"]], top),
    ]),
  );
}

/**
 * @param {{cross_check?: {host_id: string, state: string, text?: string, signs: Sign[]}}} progress
 * @param {{signals?: Signal[]}} monitor
 */
export const crossCheckCard = ({ cross_check: check }, { signals = [] }) =>
  check &&
  card(
    "Cross-check",
    { about: [link(`host/${check.host_id}`), ` ${CROSS_CHECKS[check.state]}.`] },
    body(check.text && h("p", null, `${check.text}.`)),
    check.signs.length > 0 &&
      h(
        "ul",
        { class: "signals" },
        check.signs.map(sign => signBars(sign, signals)),
      ),
  );

/** @param {{comparison?: {verdict?: string, detail?: string, diff?: string}, canary?: string}} guard */
export function comparisonCard({ comparison: { verdict = "", detail, diff } = {}, canary } = {}) {
  const [state, text] = COMPARISONS[verdict] ?? [];
  return (
    text &&
    card(
      "Answers before and after",
      { about: canary && ["on ", link(`host/${canary}`)] },
      body(
        h("p", { class: "say" }, mark(state), text),
        detail && soft(capital(detail)),
        diff &&
          h(
            "pre",
            { class: "output" },
            diff
              .trimEnd()
              .split("\n")
              .map(one => h("span", { class: { "-": "harm", "+": "new" }[one[0]] }, `${one}\n`)),
          ),
      ),
    )
  );
}
