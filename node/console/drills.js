// Drills: starting one, stopping it, and what its rounds have measured.
import { ask, optional, path, read, status } from "./api.js";
import { across, box, chart, label, scale, upright } from "./chart.js";
import { body, button, card, mark, row, rows, section, soft, unread } from "./parts.js";
import { sheet } from "./sheet.js";
import { h } from "./view.js";
import { capital, count, duration, number, sum, when } from "./words.js";

const DRAWN = 6; // rounds
const LIVE_MS = 1500;
const FAULTS = {
  handover: "Hand over leadership",
  "slow-disk": "Slow down the disk",
  isolate: "Isolate",
  freeze: "Freeze",
  unplug: "Unplug",
  "block-api": "Block the API",
  crash: "Crash",
};
const MARKS = { planned: "later", running: "going", passed: "done", failed: "harm", stopped: "risk" };

export async function readDrills(id) {
  const { items } = await read("/v1/ha/drills");
  const result = items.length > 0 && (await read(path`/v1/ha/drills/${id ?? items[0].id}`));
  const live =
    result.drill?.state === "running" &&
    (await optional(ask("GET", path`/v1/ha/drills/${result.drill.id}/live`, { ms: LIVE_MS })));
  return { items, ...result, live: live && live.round === result.measurements.length && live.measurement };
}

const roundText = ({ fault, targets }) =>
  `${FAULTS[fault]}: ${targets?.map(target => target.name).join(", ") || "the leader"}`;

const switchText = ({ missed, hosts, switch_ms }) =>
  missed ? `missed ${missed}` : hosts ? `took ${number(switch_ms)} ms` : "was tested on no host";

function planDrill({ fault, target }) {
  const [kind, name] = target.split(" "),
    body = fault === "all" ? { all: true } : { fault, ...(fault !== "handover" && { [kind]: name }) };
  if (fault === "handover" && target !== "node leader")
    throw new Error('Only the leader can hand over. To choose the next one, use "Hand over leadership…".');
  async function look() {
    const { drill } = await ask("POST", "/v1/ha/drills", {
      body: { ...body, dry_run: true, reason: "not typed yet" },
    });
    const rounds = drill.rounds
      .map(round => `${roundText(round)}${round.for_ms ? `, for ${duration(round.for_ms)}` : ""}.`)
      .join(" ");
    return {
      title: `Start a drill of ${count(drill.rounds.length, "round")}?`,
      deed: "Start the drill",
      text:
        `${rounds} ${drill.left_out ? `Left out: ${drill.left_out}. ` : ""}` +
        `The faults are real. While one hits ${status.node}, this page may be out of date.`,
    };
  }
  return {
    path: "/v1/ha/drills",
    body,
    look,
    exposes: true,
    done: ({ drill }) => `#/cluster?drill=${drill.id}`,
  };
}

export function drillButton({ items }, { members }) {
  if (items?.[0]?.state === "running") {
    return button(
      "Stop the drill…",
      () =>
        sheet({
          path: "/v1/ha/drills/stop",
          why: "stopped in the console",
          done: "The drill is stopped",
          told: { title: "Stop the drill?", text: "Its fault ends at once.", deed: "Stop it" },
        }),
      "safer",
    );
  }
  const voters = members.filter(member => member.role === "voter"),
    places = new Set(voters.flatMap(({ name, zone }) => [`node ${name}`, ...(zone ? [`zone ${zone}`] : [])]));
  const fields = [
    {
      name: "fault",
      label: "Fault",
      choices: [...Object.entries(FAULTS), ["all", "Every fault, on every voter and zone"]],
    },
    {
      name: "target",
      label: "Where",
      choices: [
        ["node leader", "The leader"],
        ["node follower", "A follower"],
        ...[...places].sort().map(one => [one, capital(one)]),
      ],
    },
  ];
  return (
    items &&
    voters.length > 1 &&
    button(
      "Start a drill…",
      () => sheet({ draft: "drill", fields, next: planDrill, told: { title: "Which drill?" } }),
      "exposes",
    )
  );
}

/** Like the verdict, it leaves out the nodes that have the fault. */
function roundBars(round, measured, x, y) {
  const nodes = measured.nodes.filter(
    node => round.fault === "handover" || !round.targets.some(target => target.name === node.name),
  );
  const waits = Array.from({ length: Math.max(...nodes.map(node => node.waits_ms.length)) }, (_, i) =>
    Math.max(...nodes.map(node => node.waits_ms[i] ?? 0)),
  );
  const peak = waits.indexOf(Math.max(...waits)),
    step = measured.step_ms;
  return [
    box(x(measured.fault_began_ms ?? 0), x(measured.fault_ended_ms ?? 0), 0, 100, "f-well"),
    upright(x(0), "rule dotted"),
    waits.map((wait, i) =>
      box(
        x(i * step),
        x((i + 0.7) * step),
        y(wait),
        100,
        wait > round.bounds.gap_ms ? "f-harm" : i === peak ? "f-new" : "f-older",
      ),
    ),
    peak >= 0 &&
      label(
        x((peak + 0.35) * step),
        Math.max(16, y(waits[peak])),
        `${number(waits[peak])} ms`,
        "mid ink bold halo",
        0,
        -5,
      ),
  ];
}

function waitChart({ rounds }, measurements, isLive) {
  const first = Math.max(0, measurements.length - DRAWN),
    drawn = measurements.slice(first),
    width = 100 / drawn.length,
    limit = rounds[first].bounds.gap_ms;
  const top = Math.max(limit, ...drawn.map(one => one.gap_ms)),
    y = wait => scale(0, Math.log(top), 100, 0)(Math.log(Math.max(1, wait)));
  return h(
    "div",
    { class: "axes flush" },
    chart(
      "h3",
      "The longest wait for a change over time; the figures follow",
      [1, 10, 100, 1000, 10000]
        .filter(wait => wait <= top)
        .map(wait => [across(y(wait), "grid"), label(0, y(wait), `${number(wait)} ms`, "last", -6)]),
      drawn.map((one, i) => [
        roundBars(rounds[first + i], one, scale(0, one.duration_ms, i * width, (i + 1) * width), y),
        label((i + 0.5) * width, 100, `Round ${first + i + 1}`, drawn.length > 3 ? "mid wide" : "mid", 0, 18),
      ]),
      isLive && [upright(100, "present"), label(100, 100, "now", "last ink bold if-known", 0, 18)],
      across(y(limit), "l-limit"),
      label(0, y(limit), `The drill fails above ${number(limit)} ms`, "harm", 4, -6),
    ),
  );
}

export function drillCard({ error, items, drill, measurements: finished, live }) {
  if (!drill) return error && section("Drills", unread(error));
  const measurements = live ? [...finished, live] : finished;
  const total = name => number(sum(measurements.map(one => one[name]))),
    outcome = one =>
      `Drill ${one.id} ${{ running: "is running", stopped: "was stopped" }[one.state] ?? one.state}`;
  const round = (one, i) =>
    h(
      "li",
      { class: "say" },
      mark(MARKS[one.state]),
      h(
        "div",
        null,
        h("b", null, roundText(one)),
        h(
          "small",
          null,
          capital(one.state),
          measurements[i] && `; changes waited up to ${number(measurements[i].gap_ms)} ms`,
          finished[i] && `; the kill switch ${switchText(finished[i])}`,
        ),
      ),
    );
  return card(
    outcome(drill),
    {
      about: `${drill.started_by}, ${when(drill.started_at)}: ${drill.reason}`,
      end: measurements.length > 0 && `${total("lost")} of ${total("changes")} acknowledged changes lost`,
    },
    body(
      drill.detail && h("p", null, drill.detail),
      measurements.length > 0
        ? waitChart(drill, measurements, live)
        : drill.state === "running" && soft("No measurement has arrived yet."),
    ),
    h("ol", { class: "rounds" }, drill.rounds.map(round)),
    items.length > 1 &&
      h(
        "details",
        { "data-id": "drills" },
        h("summary", null, "All drills"),
        rows(
          items.map(one =>
            row({
              id: one.id,
              mark: MARKS[one.state],
              href: `#/cluster?drill=${one.id}`,
              text: outcome(one),
              detail: one.reason,
              at: one.started_at,
            }),
          ),
        ),
      ),
  );
}
