// What a release is judged by besides errors: a small chart for each signal, the cross-check, and the comparison of answers.
import { across, box, chart, curve, dot, label, meter, scale } from "./chart.js";
import { body, card, link, mark, soft } from "./parts.js";
import { h } from "./view.js";
import { capital, hour, ms, number } from "./words.js";

// Each has its name, its unit, and the divisor that leads there.
const SIGNALS = {
  error_rate_bps: ["Errors", " %", 100], slow_rate_bps: ["Slow requests", " %", 100], refused_rate_bps: ["4xx answers", " %", 100],
  good_answers_per_minute: ["Good answers", "/min"], latency_us: ["Latency", " ms", 1000], cpu_per_request_us: ["CPU per request", " ms", 1000], memory_mb: ["Memory", " MB"],
};
const VERDICTS = { suspect: "risk", exceeded: "harm" }; // no tick: the last check may be long ago
const CROSS_CHECKS = { back: "goes without the change for now", forward: "was given the change again", confirmed: "showed the harm again with the change",
  abandoned: "couldn't go back", cured: "recovered without the change, once its readers were restarted" };
const COMPARISONS = { pending: ["later", "The answers haven't been compared yet"], same: ["done", "The answers are the same"], different: ["harm", "The answers differ"],
  unmeasured: ["unknown", "The answers couldn't be compared"] };

const signalName = name => SIGNALS[name]?.[0] ?? capital(name.replaceAll("_", " "));
export const isBad = ({ verdict }) => verdict === "suspect" || verdict === "exceeded";

function amount(name, value) {
  const [, unit = "", divisor = 1] = SIGNALS[name] ?? [];
  return value == null ? "not measured" : number(Number((value / divisor).toPrecision(3))) + unit;
}

const bounds = ({ name, baseline, limit }) => (baseline == null ? "no baseline" : `baseline ${amount(name, baseline)}`)
  + (limit == null ? "" : `, ${name === "good_answers_per_minute" ? "minimum" : "limit"} ${amount(name, limit)}`);
export const signalText = signal => `${signalName(signal.name)} ${amount(signal.name, signal.value)} (${bounds(signal)})`;

function signalChart(signal, points) {
  const { name, baseline, limit, verdict } = signal, values = points.map(point => point.signals?.find(one => one.name === name)?.value ?? null);
  const x = scale(ms(points[0].from), ms(points.at(-1).to)), y = scale(0, 1.1 * Math.max(...values, baseline ?? 0, limit ?? 0), 100, 0), kind = isBad(signal) ? "harm" : "new";
  const spots = points.flatMap((point, i) => [...point.has_gap || point.from !== points[i - 1]?.to ? [null] : [], values[i] !== null && [x(ms(point.to)), y(values[i])]]);
  return h("li", { "data-id": name }, h("p", { class: "say" }, mark(VERDICTS[verdict], verdict), signalName(name), h("b", null, amount(name, values.findLast(value => value !== null)))),
    h("small", null, capital(bounds(signal))),
    h("div", { class: "strip" }, chart("h2", null, points.filter(point => point.is_back).map(point => box(x(ms(point.from)), x(ms(point.to)), 0, 100, "f-hatch")), across(100, "grid"),
      baseline != null && across(y(baseline), "l-old"), limit != null && across(y(limit), "l-limit"), curve(spots, `l-${kind}`), dot(...spots.findLast(Boolean), 3, `f-${kind}`),
      label(0, 100, hour(points[0].from, true), "", 0, 16), label(100, 100, hour(points.at(-1).to, true), "last", 0, 16))));
}

export function signalCard({ points = [] }, { signals = [] }) {
  const measured = [...new Set(points.flatMap(point => point.signals ?? []).map(signal => signal.name))];
  return measured.length > 0 && card("Signals", { about: "As measured during the rollout. Grey is the baseline, and the dashed line is the limit." },
    h("ul", { class: "signals" }, measured.map(name => signalChart(signals.find(signal => signal.name === name) ?? { name }, points))));
}

function signBars({ name, first, back, again }, signals) {
  const steps = [["Before", signals.find(signal => signal.name === name)?.baseline ?? null], ["With the change", first], ["Without it", back], ["With it again", again]];
  const top = Math.max(...steps.map(([, value]) => value));
  return h("li", { "data-id": name }, h("h3", null, signalName(name)),
    steps.map(([step, value], i) => [h("p", { class: "say" }, step, h("b", null, amount(name, value))), meter([[value, i % 2 ? "f-new" : "f-grey"]], top)]));
}

export const crossCheckCard = ({ cross_check: check }, { signals = [] }) => check &&
  card("Cross-check", { about: [link(`host/${check.host_id}`), ` ${CROSS_CHECKS[check.state]}.`] }, body(check.text && h("p", null, `${check.text}.`)),
    check.signs.length > 0 && h("ul", { class: "signals" }, check.signs.map(sign => signBars(sign, signals))));

export function comparisonCard({ comparison: { verdict, detail, diff } = {}, canary } = {}) {
  const [state, text] = COMPARISONS[verdict] ?? [];
  return text && card("Answers before and after", { about: canary && ["on ", link(`host/${canary}`)] }, body(h("p", { class: "say" }, mark(state), text), detail && soft(capital(detail)),
    diff && h("pre", { class: "output" }, diff.trimEnd().split("\n").map(one => h("span", { class: { "-": "harm", "+": "new" }[one[0]] }, `${one}\n`)))));
}
