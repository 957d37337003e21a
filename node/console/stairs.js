// The rollouts that are under way, each as a staircase: time across, share of hosts up, dotted where it is
// only planned.
import { now } from "./api.js";
import {
  FAILING_STAIRS,
  box,
  chart,
  corners,
  curve,
  label,
  scale,
  staircase,
  ticks,
  upright,
} from "./chart.js";
import { body, link, mark, markOf, table, unread } from "./parts.js";
import { planFails } from "./service.js";
import { h } from "./view.js";
import { brief, capital, duration, hour, ms, number, some, sum } from "./words.js";

const FLOOR = 86,
  TOP = 14;
const WINDOW_MS = 6 * 3600000; // to either side: one forgotten rollout must not flatten the others

export const sentence = ({ subject, text }) => `${subject} ${text}`;
export function stagedValues({ staged = {} } = {}) {
  const all = Object.entries(staged).map(([key, value]) => `${key.replace("@", " in ")} = ${brief(value)}`);
  return some(all.slice(0, 3), all.length);
}
export const isWaiting = plan => plan.phase === "paused" || ["waits", "held"].includes(plan.rank);
export const openedSteps = (plan, x, y) =>
  plan.steps.filter(step => step.opened_at).map(step => [x(ms(step.opened_at)), y(step.hosts)]);

/** When the stage at this place ends at the earliest. */
export const earliestEnd = (plan, place = plan.steps.length) =>
  Math.max(now(), ms(plan.start_at)) + sum(plan.steps.slice(0, place + 1).map(step => step.left_ms));

function end(plan) {
  const left = sum(plan.steps.map(step => step.left_ms));
  if (isWaiting(plan)) return ["Not known", left > 0 && `at least ${duration(left)} more`];
  if (left === 0 && plan.phase === "active") return ["Not known", "no timer is running"];
  const needsPerson = plan.steps.some(step => step.needs_approval);
  return [
    `Not before ${hour(earliestEnd(plan))}`,
    plan.rank
      ? "if it recovers"
      : needsPerson
        ? "and needs an approval"
        : `in ${duration(earliestEnd(plan) - now())}`,
  ];
}

function picture(plan, x, grid, fails) {
  const y = hosts => Math.min(FLOOR - 4, scale(0, plan.hosts, FLOOR, TOP)(hosts)),
    present = x(now()),
    done = openedSteps(plan, x, y);
  const ahead = plan.steps
    .map((step, i) => [x(earliestEnd(plan, i - 1)), y(step.hosts)])
    .slice(Math.max(0, done.length - 1));
  const last = x(earliestEnd(plan)),
    since = plan.since ? x(ms(plan.since)) : present,
    height = y(plan.reached);
  return chart(
    "",
    null,
    grid.map(tick => upright(tick.x, "grid")),
    staircase(done, present, FLOOR, ...(fails ? FAILING_STAIRS : [])),
    plan.rank === "harm" && box(since, present, height, FLOOR, "f-harm"),
    isWaiting(plan)
      ? [
          box(since, present, Math.max(0, height - 22), height - 3, "f-hatch-waits"),
          label(present, 55, plan.rank === "held" ? "held" : "waiting", "waits", 8),
        ]
      : curve([...corners(ahead, last, FLOOR), [last, FLOOR], [ahead[0][0], FLOOR]], "l-plan"),
    upright(present, "present"),
  );
}

function stairsRow(plan, x, grid, fails) {
  const [ends, how] = end(plan),
    steps = plan.steps.filter(step => !step.is_omitted),
    opened = steps.filter(step => step.opened_at).length;
  return h(
    "tr",
    { "data-id": plan.plan_id },
    h(
      "th",
      { scope: "row" },
      h(
        "div",
        { class: "say" },
        fails ? mark("harm") : markOf(plan),
        h(
          "div",
          null,
          link(
            `rollout/${plan.plan_id}`,
            plan.is_flag ? stagedValues(plan) || capital(plan.version) : plan.subject,
          ),
          h(
            "small",
            null,
            opened > 0 && `Stage ${opened} of ${steps.length} · `,
            plan.is_flag && plan.scope && `for ${plan.scope} · `,
            plan.text,
          ),
        ),
      ),
    ),
    h("td", { class: "when" }, picture(plan, x, grid, fails)),
    h("td", { class: "r" }, h("b", null, number(plan.running)), ` of ${number(plan.hosts)}`),
    h("td", { class: "r" }, ends, h("small", null, how)),
  );
}

export function stairs({ error, items, total }, services = []) {
  if (error) return body(unread(error));
  const past = Math.min(WINDOW_MS, Math.max(30000, ...items.map(plan => now() - ms(plan.start_at))));
  const future = Math.min(
    WINDOW_MS,
    Math.max(past / 3, ...items.filter(plan => !isWaiting(plan)).map(plan => earliestEnd(plan) - now())),
  );
  const from = now() - Math.max(past, future / 8) * 1.1,
    to = now() + future * 1.1,
    x = scale(from, to),
    grid = ticks(from, to);
  const axis = chart(
    "",
    null,
    grid
      .filter(tick => Math.abs(tick.x - x(now())) > 8 + tick.text.length)
      .map(tick => label(tick.x, 50, tick.text, tick.kind)),
    label(x(now()), 50, "now", "mid ink bold if-known"),
  );
  return [
    table(
      "stairs",
      [
        ["Change"],
        [[h("span", { class: "unseen" }, "Hosts over time"), axis], "when"],
        ["Hosts", "r"],
        ["Ends", "r"],
      ],
      items.map(plan => stairsRow(plan, x, grid, planFails(plan, services))),
    ),
    total > items.length &&
      h(
        "p",
        { class: "foot" },
        `${number(total - items.length)} more are under way. These are the most urgent.`,
      ),
  ];
}
