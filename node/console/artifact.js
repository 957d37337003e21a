// One artifact: its present health, what runs where, its releases and their outcomes, and the ways back.
import { now, optional, query, read } from "./api.js";
import { box, chart, meter, scale, staircase } from "./chart.js";
import { conditionRow, readAttention } from "./conditions.js";
import { body, button, card, link, linkTo, mark, markOf, rows, table, time, verdict } from "./parts.js";
import { rollBack } from "./remedies.js";
import {
  environmentCards,
  environmentsOf,
  evidence,
  isSick,
  planFails,
  readService,
  remedy,
  serviceCause,
  serviceMark,
  serviceSentence,
  speaksFor,
} from "./service.js";
import { settingsCards } from "./settings.js";
import { sheet } from "./sheet.js";
import { openedSteps, sentence } from "./stairs.js";
import { siteName, size } from "./tiles.js";
import { h } from "./view.js";
import { capital, count, duration, hour, ms, number, percent, sum, who } from "./words.js";

const SHOWN = 20,
  DRAWN = 6;
const FILLS = ["f-new", "f-older", "f-grey", "f-runs"];

const took = plan => (plan.ended_at ? ms(plan.ended_at) : now()) - ms(plan.start_at);
const canRollBack = plan =>
  plan.running > 0 &&
  plan.actions.includes("rollback") &&
  (plan.phase !== "rolled_back" || plan.condition === "kept");
const rollBackButton = (plan, kind) =>
  button(
    `Roll back ${plan.version}${plan.scope ? ` for ${plan.scope}` : ""}…`,
    () => rollBack(plan.plan_id, plan.rank && sentence(plan)),
    kind,
  );

function goBack({ subject, scope, go_back: plan }) {
  sheet({
    path: "/v1/rollouts",
    environment: scope,
    draft: subject,
    body: plan,
    exposes: true,
    done: answer => linkTo(`rollout/${answer.plan_id}`),
    words: {
      title: `Go back to ${subject}?`,
      deed: `Release ${subject} again`,
      text:
        `This is a new rollout, which starts with one host. ` +
        `Each stage must stay healthy for ${duration(plan.guard.prove_seconds * 1000)}.`,
    },
  });
}

function planRow(plan, most, fails) {
  const isBack = plan.phase === "rolled_back";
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
          link(`rollout/${plan.plan_id}`, plan.version),
          plan.scope && h("small", null, plan.scope),
          h("small", null, time(plan.start_at)),
        ),
      ),
    ),
    h(
      "td",
      null,
      h(
        "span",
        { class: plan.rank },
        plan.condition === "completed" && plan.running === 0
          ? "Completed; no host runs it now"
          : capital(plan.text),
      ),
      h("small", null, plan.reason && `${plan.reason} · `, who(plan.created_by)),
    ),
    h(
      "td",
      { class: "reach" },
      count(plan.reached, "host"),
      meter([[plan.reached, isBack || fails ? "f-harm" : plan.ended_at ? "f-grey" : "f-new"]], most),
    ),
    h("td", { class: "r num wide" }, percent(plan.requests > 0 ? plan.errors / plan.requests : null)),
    h("td", { class: "r num wide" }, duration(took(plan))),
    h(
      "td",
      { class: "r" },
      plan.go_back && button(`Go back to ${plan.version}…`, () => goBack(plan), "small exposes"),
    ),
  );
}

function lane(plan, hosts, fails) {
  const isBack = plan.phase === "rolled_back",
    x = scale(ms(plan.start_at), ms(plan.start_at) + took(plan), 8, 80);
  const kinds =
    isBack || fails ? ["f-harm", "l-harm"] : plan.ended_at ? ["f-wash", "l-old"] : ["f-new", "l-new"];
  return h(
    "li",
    null,
    h("b", { class: (isBack || fails) && "harm" }, plan.version),
    h("small", null, plan.phase.replace("_", " ")),
    plan.scope && h("small", null, plan.scope),
    chart(
      "h3",
      `Its stages reached ${count(plan.reached, "host")}`,
      box(0, 100, 0, 100, "f-well"),
      staircase(openedSteps(plan, x, scale(0, hosts, 100, 0)), isBack ? 85 : 100, 100, ...kinds),
    ),
    h("small", null, hour(plan.start_at)),
  );
}

function siteRow(group, groups, versions, name, plans) {
  const fill = version =>
    plans.some(plan => plan.version === version && plan.rank === "harm")
      ? "f-harm"
      : FILLS[versions.indexOf(version) % FILLS.length];
  const here = versions.filter(version => group.versions[version]),
    { silent } = group.counts;
  const hostsOn = version =>
    h(
      "a",
      { href: `#/hosts${query({ runs: `${name} ${version}` })}` },
      `${version} on ${number(group.versions[version])}`,
    );
  return h(
    "li",
    null,
    h("b", null, siteName(group, groups)),
    h(
      "div",
      null,
      meter(
        [...here.map(version => [group.versions[version], fill(version)]), [silent, "f-hatch-waits"]],
        size(group),
        "thick",
      ),
      h(
        "p",
        null,
        here.map((version, i) => [i > 0 && ", ", hostsOn(version)]),
        silent && h("span", { class: "waits" }, ` (${number(silent)} silent)`),
      ),
    ),
  );
}

function figures(plans) {
  const back = plans.filter(plan => plan.phase === "rolled_back"),
    times = plans
      .filter(plan => plan.phase === "completed")
      .map(took)
      .sort((a, b) => a - b);
  return h(
    "dl",
    { class: "card figures" },
    [
      ["Releases listed here", number(plans.length)],
      ["Rolled back", number(back.length)],
      [
        "The widest rollback",
        back.length > 0 ? count(Math.max(...back.map(plan => plan.reached)), "host") : "None",
      ],
      ["The median release takes", times.length > 0 ? duration(times[times.length >> 1]) : "Not known"],
    ].map(([name, value]) => h("div", null, h("dt", null, name), h("dd", null, value))),
  );
}

export async function artifact({ all }, name) {
  const [{ items, total }, { groups }, service, attention] = await Promise.all([
    read("/v1/releases", { artifact: name, limit: all ? 128 : SHOWN }),
    read("/v1/fleet", { artifact: name, limit: 1 }),
    readService(name),
    optional(readAttention()),
  ]);
  if (total + groups.length === 0)
    throw Object.assign(new Error(`No rollout of ${name} has started, and no host runs it.`), {
      status: 404,
    });
  const hostsOn = version => sum(groups.map(group => group.versions[version] ?? 0)),
    silent = sum(groups.map(group => group.counts.silent ?? 0));
  const versions = [
    ...new Set([...items.map(plan => plan.version), ...groups.flatMap(group => Object.keys(group.versions))]),
  ].filter(hostsOn);
  const urgent =
      !service.environments && (items.find(plan => plan.rank === "harm") ?? items.find(plan => plan.rank)),
    current = items.find(canRollBack),
    most = Math.max(...items.map(plan => plan.hosts));
  const [first] = environmentsOf(service),
    state = serviceMark(first),
    spread = [
      !first.scope && versions.map(version => `${version} is on ${count(hostsOn(version), "host")}. `),
      silent > 0 && `The version is not known on ${count(silent, "silent host")}.`,
    ];
  const conditions = (attention.items ?? []).filter(
    item =>
      linkTo(item.id) === linkTo(`artifact/${name}`) ||
      (first.scope && item.artifact === name && item.id.startsWith("rollout/")),
  );
  const lacksButton = item =>
    item.id.startsWith("rollout/") && !environmentsOf(service).some(one => speaksFor(one, item));
  return [
    h(
      "div",
      { class: state === "harm" ? "card lead alarm" : "card lead", "data-id": "lead" },
      verdict({
        text: serviceSentence(first),
        mark: state,
        crumbs: [h("a", { href: "#/releases" }, "Releases"), ` / ${name}`],
        detail: [
          serviceCause(first),
          urgent && !isSick(first) && [" ", link(`rollout/${urgent.plan_id}`, sentence(urgent)), "."],
        ],
        buttons:
          (isSick(first) && remedy(first)) ||
          (!first.scope && current && rollBackButton(current, !isSick(first) && "safer")),
      }),
      !first.scope && evidence(first),
    ),
    first.scope && environmentCards(service),
    conditions.length > 0 &&
      card(
        "Needs attention",
        {},
        rows(conditions.map(item => conditionRow({ ...item, change: null }, lacksButton(item)))),
      ),
    await settingsCards(
      name,
      environmentsOf(service).map(one => one.scope),
    ),
    h(
      "div",
      { class: "split" },
      total > 0 &&
        card(
          "How far each release got",
          { about: "The time between releases is left out." },
          body(
            h(
              "ol",
              { class: "lanes" },
              items
                .slice(0, DRAWN)
                .reverse()
                .map(plan => lane(plan, most, planFails(plan, environmentsOf(service)))),
            ),
          ),
        ),
      groups.length > 0 &&
        card(
          "What runs where",
          { about: spread },
          body(
            h(
              "ul",
              { class: "groups" },
              groups.map(group => siteRow(group, groups, versions, name, items)),
            ),
          ),
        ),
    ),
    total > 0 && [
      figures(items),
      card(
        "Its releases",
        { about: "newest first" },
        table(
          "stacks",
          [["Version"], ["Outcome"], ["Reached"], ["Errors", "r"], ["Took", "r"], ["Going back", "r"]],
          items.map(plan => planRow(plan, most, planFails(plan, environmentsOf(service)))),
        ),
        total > items.length &&
          h(
            "p",
            { class: "foot" },
            h(
              "a",
              { href: `${linkTo(`artifact/${name}`)}?all=1` },
              count(total - items.length, "older release"),
            ),
          ),
      ),
    ],
  ];
}
