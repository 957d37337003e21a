// One release: how it is, how to end it, its stages, and why hosts failed.
import { path, read } from "./api.js";
import { openIncident } from "./incident.js";
import { actions, button, facts, row, rows, section, soft, title } from "./parts.js";
import { sheet } from "./sheet.js";
import { h } from "./view.js";
import { PENDING, count, number, some, when, who } from "./words.js";

const readPlan = id => read(path`/v1/rollouts/${id}`, { nodes: "false" });
const recover = (id, strategy) => ({ path: path`/v1/rollouts/${id}/recover`, body: { strategy } });
const sum = (stages, state) => stages.reduce((all, stage) => all + stage.nodes[state], 0);

/** A rollback that kept hosts where they are, or takes them back slowly, may be followed by one that doesn't. */
const goesBackAtOnce = ({ phase, revert }) => phase === "rolled_back" && revert?.policy !== "keep" && (revert?.pace !== "staged" || revert.state !== "running");

async function wayBack(id) {
  const plan = await readPlan(id), { nodes = 0, reverted = 0, version, state } = plan.revert ?? {};
  if (!goesBackAtOnce(plan)) return null;
  const back = `${number(reverted)} of ${count(nodes, "host")} ${reverted === 1 ? "is" : "are"} back${version ? ` on ${version}` : ""}`;
  const moves = nodes > 0 && state !== "no_target";
  return { by: plan.last_actor, title: moves ? back : `${plan.subject} ${plan.text}`, value: reverted, max: moves ? nodes : 0 };
}

/** @param why  the sentence that alarmed: nobody has to type at night */
export const rollBack = (id, why) => sheet({ ...recover(id, "rollback"), why, done: "It is being rolled back", follow: () => wayBack(id) });

function deeds(plan) {
  const { plan_id: id, phase, halted, stages, artifact } = plan, sentence = `${plan.subject} ${plan.text}`;
  const stage = stages.find(one => one.stage_id === plan.current_stage_id), runs = phase === "active" || phase === "paused";
  const why = plan.rank ? sentence : `${plan.subject} is taken back`, failed = sum(stages, "failed") > 0;
  const offer = (label, verb, deed) => button(label, () => sheet({ path: `${path`/v1/rollouts/${id}`}/${verb}`, ...deed }), deed.exposes && "exposes");
  const waits = stage?.stage_phase === "open" && stage.gates.some(gate => gate.kind === "manual" && !gate.passed);
  const target = plan.rollback_to ? `Roll back to ${plan.rollback_to}…` : "Roll back…";
  return [
    (runs || phase === "completed" || (phase === "rolled_back" && !goesBackAtOnce(plan))) && button(target, () => rollBack(id, why), "safer"),
    runs && !halted && offer("Halt…", "halt", { why: plan.rank && sentence, done: `${plan.subject} is halted` }),
    phase === "published" && offer("Cancel the release…", "cancel", { done: `${plan.subject} is cancelled` }),
    runs && waits && !failed && offer(`Approve ${stage.stage_id}…`, path`stages/${stage.stage_id}/gates/approve`, { exposes: true, done: `${stage.stage_id} is approved` }),
    phase === "paused" && offer("Resume…", "resume", { exposes: true, done: `${plan.subject} ${halted ? "is resumed, and still halted" : "goes on"}` }),
    runs && (halted || failed) && [
      offer("Try again…", "recover", { ...recover(id, "retry"), exposes: true, done: `${plan.subject} is tried again` }),
      offer("Skip…", "recover", { ...recover(id, "skip_failed"), exposes: true, guard: plan.flags?.[0] ?? artifact.name, done: "The stage is skipped" })],
    phase === "rolled_back" && button("Open an incident…", () => openIncident({ title: `${plan.subject} was rolled back`, planId: id, at: plan.ended_at })),
  ];
}

const MARKS = { pending: "Later", open: "Now", promoted: "Done", halted: "Halted", rolled_back: "Rolled back" };
const GATES = { health: "Every host runs it well", manual: "Somebody approves it", time_soak: "It has run long enough", success_ratio: "Enough hosts run it" };

function whom({ percent, labels, nodes }) {
  const pairs = Object.entries(labels ?? {}).map(pair => pair.join("=")).join(", ");
  if (nodes?.length > 0) return some(nodes.slice(0, 5), nodes.length);
  return `${percent && percent < 100 ? `${percent} % of the` : "all"} hosts${pairs && ` with ${pairs}`}`;
}

function progress(n) {
  const others = [[n.pending + n.offered, "still to come"], [n.failed, "failed"], [n.revert_offered + n.revert_failed, "not back yet"],
    [n.reverted, "back"], [n.superseded, "on a newer release"]].filter(([many]) => many > 0).map(([many, how]) => `, ${number(many)} ${how}`);
  return n.total > 0 && `${number(n.activated)} of ${count(n.total, "host")} ${n.activated === 1 ? "runs" : "run"} it${others.join("")}.`;
}

function stageRow(stage, monitor) {
  const gate = (passed, text, detail) => h("p", { class: passed ? "passed" : "unpassed" }, text, !passed && detail && h("small", null, ` (${detail})`));
  const gates = [...stage.gates.map(one => gate(one.passed, GATES[one.kind] ?? one.kind, one.kind !== "manual" && one.detail)),
    ...monitor && monitor.gate !== "none" ? [gate(monitor.gate === "open", "Its monitor has passed it", monitor.reason)] : []];
  return row({
    id: stage.stage_id, rank: stage.stage_phase, mark: MARKS[stage.stage_phase], text: [stage.stage_id, h("small", null, ` for ${whom(stage.target ?? {})}`)],
    detail: stage.no_host || progress(stage.nodes), more: stage.stage_phase === "open" && gates.length > 0 && [soft("It goes on when:"), gates],
  });
}

const failureRow = ({ detail, output, hosts, names }, place) =>
  row({ id: place, text: detail || "No reason was given", detail: `${count(hosts, "host")}: ${some(names, hosts)}`, more: output && h("pre", null, output) });

export async function release(_, id) {
  const plan = await readPlan(id), begun = plan.published_at ?? plan.created_at;
  return [
    title(`${plan.subject} ${plan.text}`, plan.rank), h("p", null, plan.detail), plan.pending && soft(PENDING), actions(deeds(plan)),
    section("Stages", rows(plan.stages.map(stage => stageRow(stage, plan.monitor)))),
    plan.failures.length > 0 && section("Why hosts failed", rows(plan.failures.map(failureRow))),
    section("About it", facts([["Why", plan.reason || "No reason was given"], ["Who", who(plan.created_by)], ["When", when(begun)],
      ["Plan", id], ["SHA-256", plan.artifact.sha256]])),
  ];
}
