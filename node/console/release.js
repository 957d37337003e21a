// One rollout, of an artifact or of flags: its stages, its gates, its error rate and its hosts.
import { optional, path, query, read } from "./api.js";
import { meter } from "./chart.js";
import { errorCard } from "./errors.js";
import { openIncident } from "./incident.js";
import {
  body,
  button,
  card,
  command,
  commands,
  facts,
  link,
  mark,
  names,
  person,
  row,
  rows,
  section,
  stateOf,
  unread,
  verdict,
} from "./parts.js";
import { readHistory } from "./record.js";
import { readPlan, recover, rollBack, rollback } from "./remedies.js";
import { planFails, readService, sickCard } from "./service.js";
import { sheet } from "./sheet.js";
import { comparisonCard, crossCheckCard, signalCard } from "./signals.js";
import { earliestEnd, isWaiting, sentence, stagedValues } from "./stairs.js";
import { size, stateMeter, tiles } from "./tiles.js";
import { h } from "./view.js";
import { PENDING, capital, count, duration, hour, number, some, sum, when } from "./words.js";

const CHART_MS = 3000; // the buttons wait no longer for the charts
const MARKED = [
  "rollout.stage.opened",
  "rollout.stage.halted",
  "rollout.plan.paused",
  "rollout.plan.resumed",
  "rollout.gate.approved",
  "rollout.recovered",
  "rollout.node.failed",
].join(",");

/** The node says which actions there are. @param isCleared  it sees the cause of the trouble elsewhere */
function deeds(plan, isCleared) {
  const { plan_id: id, subject, current_stage_id: stage } = plan,
    why = plan.rank && sentence(plan),
    route = path`/v1/rollouts/${id}`;
  const offer = (label, deed) =>
    button(label, () => sheet({ ...deed, environment: plan.scope }), deed.exposes && "exposes");
  const isBack = plan.phase === "rolled_back",
    group = { with_plans: plan.with_plans },
    what = isBack ? "The rollback" : subject;
  const again = more =>
    isBack ? recover(id, "rollback", { pace: "staged", ...group, ...more }) : recover(id, "retry", more);
  const despite = name =>
    offer("Continue anyway…", {
      ...again({ [name]: true }),
      exposes: true,
      guard: plan.flags?.[0] ?? plan.artifact.name,
    });
  const buttons = {
    repeat: offer("Try the rollback again…", { ...again(), why }),
    give_up: offer("Give up…", { ...again({ policy: "keep" }), exposes: true }),
    rollback:
      plan.revert?.state === "running"
        ? offer("Roll back the rest at once…", rollback(id, why, "immediate", group))
        : button(
            plan.rollback_to && !plan.flags ? `Roll back to ${plan.rollback_to}…` : "Roll back…",
            () => rollBack(id, why ?? `${subject} is taken back`),
            !isCleared && "safer",
          ),
    pause: offer("Pause…", { path: `${route}/pause`, why, done: `${what} is paused` }),
    halt: offer("Halt…", { path: `${route}/halt`, why, done: `${subject} is halted` }),
    cancel: offer("Cancel the release…", { path: `${route}/cancel`, done: `${subject} is cancelled` }),
    approve: offer(`Approve ${stage}…`, {
      path: route + path`/stages/${stage}/gates/approve`,
      exposes: true,
      done: `${stage} is approved`,
    }),
    acknowledge: offer("Pass it anyway…", {
      path: path`/v1/monitors/${id}/acknowledge`,
      exposes: true,
      done: "The monitor is acknowledged",
      words: {
        title: `Let stage ${stage} pass without proof?`,
        text: plan.detail,
        deed: "Acknowledge the monitor",
      },
    }),
    resume: offer("Resume…", {
      path: `${route}/resume`,
      exposes: true,
      done: `${what} is resumed${plan.halted ? ", and still halted" : ""}`,
    }),
    retry: offer("Try again…", { ...recover(id, "retry"), exposes: true, done: `${subject} is tried again` }),
    skip_failed: offer("Skip…", {
      ...recover(id, "skip_failed"),
      exposes: true,
      guard: plan.flags?.[0] ?? plan.artifact.name,
      done: "The stage is skipped",
    }),
  };
  return [
    plan.actions.map(action => (action.startsWith("despite_") ? despite(action) : buttons[action])),
    isBack &&
      button("Open an incident…", () =>
        openIncident({ title: `${subject} was rolled back`, planId: id, at: plan.ended_at }),
      ),
  ];
}

const STAGES = {
  pending: ["later", "Later"],
  open: ["going", "Open"],
  promoted: ["done", "Passed"],
  halted: ["waits", "Halted"],
  rolled_back: ["back", "Rolled back"],
};
const GATES = {
  health: "Every host must be healthy",
  manual: "A person must approve",
  time_soak: "It must run long enough",
  success_ratio: "Enough hosts must prove it",
};

function whom({ percent, labels, nodes }) {
  const pairs = Object.entries(labels ?? {})
    .map(pair => pair.join("="))
    .join(", ");
  if (nodes?.length > 0) return some(nodes.slice(0, 3), nodes.length);
  return `${percent && percent < 100 ? `${percent} % of the` : "all"} hosts${pairs && ` with ${pairs}`}`;
}

function hostCounts(n) {
  const others = [
    [n.pending + n.offered, "still to come"],
    [n.failed, "failed"],
    [n.revert_offered + n.revert_failed, "not back yet"],
    [n.reverted, "back"],
    [n.superseded, "on a newer release"],
  ]
    .filter(([many]) => many > 0)
    .map(([many, how]) => `, ${number(many)} ${how}`);
  return (
    n.total > 0 &&
    `${number(n.activated)} of ${count(n.total, "host")} ` +
      `${n.activated === 1 ? "runs" : "run"} it${others.join("")}.`
  );
}

function rung(plan, { summary, groups }, place) {
  const stage = plan.stages[place],
    step = summary?.steps[place],
    [state, word] = STAGES[stage.stage_phase],
    isOpen = stage.stage_phase === "open";
  const times =
    stage.opened_at &&
    (stage.closed_at
      ? ` · ${hour(stage.opened_at)} to ${hour(stage.closed_at)}`
      : ` since ${hour(stage.opened_at)}`);
  return (
    !step?.is_omitted &&
    h(
      "li",
      { "data-id": stage.stage_id, "aria-current": isOpen && "step" },
      h(
        "h2",
        null,
        mark(groups?.[place].counts.failing > 0 ? "harm" : (isOpen && plan.rank) || state),
        stage.stage_id,
        h("span", null, plan.guard && step ? `up to ${count(step.hosts, "host")}` : whom(stage.target ?? {})),
      ),
      groups &&
        stateMeter(groups[place], size(groups[place]), "", plan.rank === "harm" ? { trying: "f-harm" } : {}),
      h(
        "p",
        null,
        stage.forced ? "Skipped" : !stage.opened_at && plan.ended_at ? "Never opened" : word,
        times,
      ),
      h("small", null, stage.no_host || (stage.opened_at && hostCounts(stage.nodes))),
      stage.approved_by && h("small", null, "Approved by ", person(stage.approved_by)),
      step?.left_ms > 0 &&
        plan.published_at &&
        !isWaiting(plan) &&
        h("small", null, `Ends at ${hour(earliestEnd(summary, place))} at the earliest`),
    )
  );
}

function gateCard(plan, { gates: measured = [] }) {
  const { monitor, guard } = plan,
    stage = plan.stages.find(one => one.stage_phase === "open");
  if (!stage) return null;
  const gates = stage.gates.map(({ kind, passed, detail }) => {
    const { have, need } = measured.find(one => one.kind === kind) ?? {};
    const proof =
      guard &&
      kind === "success_ratio" &&
      need > 0 &&
      `${number(have)} proven, ${number(need)} needed. ` +
        `Each must stay healthy for ${duration(guard.prove_seconds * 1000)}.`;
    return {
      text: GATES[kind],
      passed,
      detail: proof || detail,
      state: kind === "manual" ? "waits" : "going",
      more: kind !== "manual" && !passed && need > 0 && meter([[have, "f-new"]], need),
    };
  });
  if (monitor && monitor.gate !== "none") {
    gates.unshift({
      text: "Its monitor must pass it",
      passed: monitor.gate === "open",
      detail: guard?.requests ?? monitor.reason,
      state: (monitor.decision ?? "healthy") === "healthy" ? "going" : "harm",
    });
  }
  return (
    (gates.length > 0 || guard?.waits) &&
    card(
      "Before it continues",
      { end: gates.length > 0 && `${gates.filter(gate => gate.passed).length} of ${gates.length} met` },
      rows(
        gates.map(({ text, passed, detail, state, more }) =>
          row({
            id: text,
            mark: passed ? "done" : state,
            markName: passed ? "Met" : "Not yet",
            text,
            detail: detail && capital(detail),
            more,
          }),
        ),
      ),
      guard?.waits && h("p", { class: "foot" }, `It waits because ${guard.waits}.`),
    )
  );
}

function hostCard(
  { artifact, flags, ended_at: ended, pruned_at: pruned, nodes_total: total },
  { error, summary, groups, worst },
) {
  if (error) return section("Hosts", unread(error));
  if (pruned)
    return section(
      "Hosts",
      h("p", null, `The retention has deleted the records of its ${count(total, "host")}.`),
    );
  const quote = text => h("small", null, link(`host/${text.split(":")[0]}`), text.slice(text.indexOf(":")));
  return (
    summary.hosts > 0 &&
    card(
      "Hosts",
      {
        about: `${number(summary.running)} of ${number(summary.hosts)} have it`,
        end: h(
          "a",
          {
            href:
              "#/hosts" +
              query(flags ? { state: "trying" } : { runs: `${artifact.name} ${artifact.version}` }),
          },
          "As a table",
        ),
      },
      body(
        tiles(
          [
            ...groups,
            { name: "later", hosts: {}, counts: { settled: summary.hosts - sum(groups.map(size)) } },
          ],
          { trying: "with the change", settled: "without it" },
        ),
      ),
      worst.length > 0 &&
        h(
          "div",
          { class: "foot" },
          h("b", null, `The worst hosts at the ${ended ? "final" : "last"} check`),
          worst.map(quote),
        ),
    )
  );
}

const failureRow = ({ detail, output, hosts, names: first }, place) =>
  row({
    id: place,
    mark: "harm",
    text: detail || "No reason was given",
    detail: [`${count(hosts, "host")}: `, names("host", first, hosts)],
    more: output && h("pre", null, output),
  });

export async function release(_, id) {
  const [plan, progress, trail] = await Promise.all([
    readPlan(id),
    optional(read(path`/v1/releases/${id}`, {}, CHART_MS)),
    optional(readHistory({ resource: id, event_type: MARKED, outcome: "success", limit: 9 }, CHART_MS)),
  ]);
  const { artifact, flags } = plan,
    staged = stagedValues(progress.summary);
  const [service, monitor] = await Promise.all([
    !flags && plan.may_run > 0 && readService(artifact.name, { labels: plan.scope }),
    plan.monitor?.state ? optional(read(path`/v1/monitors/${id}`, {}, CHART_MS)) : {},
  ]);
  const fails = planFails(plan, service ? [service] : []);
  const unmeasured =
    progress.summary?.requests === 0 &&
    `Not known: ${plan.monitor ? "no requests have been counted" : "it has no monitor"}`;
  return [
    verdict({
      text: sentence(plan),
      mark: fails ? "harm" : stateOf(plan),
      buttons: deeds(plan, service.shared_cause || service.suspect?.flag),
      detail: [staged && `It sets ${staged}. `, plan.detail, plan.pending && ` ${PENDING}`],
      crumbs: flags
        ? [names("flag", flags), " / a staged change"]
        : [
            link(`artifact/${artifact.name}`),
            ` / ${artifact.version}${plan.scope ? ` for ${plan.scope}` : ""}`,
          ],
    }),
    plan.remedies && section("What helps", commands(plan.remedies)),
    service && sickCard(service, service.next?.target !== id),
    h(
      "ol",
      { class: "card ladder", "aria-label": "Stages" },
      plan.stages.map((_, place) => rung(plan, progress, place)),
    ),
    plan.failures.length > 0 && card("Why hosts failed", {}, rows(plan.failures.map(failureRow))),
    plan.output &&
      !plan.failures.some(one => one.output) &&
      card(
        "Its last lines",
        { about: ["on ", link(`host/${plan.output_host}`)] },
        body(h("pre", { class: "output" }, plan.output)),
      ),
    comparisonCard(plan.guard),
    crossCheckCard(progress, monitor),
    h(
      "div",
      { class: "split", "data-id": "checks" },
      errorCard(progress, trail, fails && !plan.ended_at),
      gateCard(plan, progress),
    ),
    signalCard(progress, monitor),
    h(
      "div",
      { class: "split", "data-id": "cards" },
      hostCard(plan, progress),
      section(
        "About it",
        facts([
          ["Scope", plan.scope],
          ["Why", plan.reason || "No reason was given"],
          ["Who", person(plan.created_by)],
          ["When", when(plan.published_at ?? plan.created_at)],
          ["The rollback", plan.revert && capital(plan.revert.message)],
          ["Error rate", unmeasured],
          ["Way back", !flags && plan.actions.includes("rollback") && plan.rollback_to],
          ["Record", h("a", { href: `#/record${query({ resource: id })}` }, "Its records")],
          ["SHA-256", artifact.sha256 && h("code", null, artifact.sha256)],
        ]),
        command(`autonomy rollout status ${id}`),
      ),
    ),
  ];
}
