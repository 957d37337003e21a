// Hosts: a table with filters, and a page for each host.
import { optional, path, query, read } from "./api.js";
import { conditionRow, readAttention } from "./conditions.js";
import {
  body,
  card,
  command,
  facts,
  filter,
  filters,
  link,
  mark,
  next,
  row,
  rows,
  section,
  soft,
  table,
  time,
  verdict,
} from "./parts.js";
import { history, readHistory } from "./record.js";
import {
  failingHosts,
  isSick,
  readService,
  readServices,
  serviceSentence,
  sickCard,
  sickRows,
} from "./service.js";
import { STATES } from "./tiles.js";
import { h } from "./view.js";
import { capital, clock, count, number, when, who } from "./words.js";

const PAGE_ROWS = 50,
  CELL_ITEMS = 4,
  WORKERS_MAX = 8;
const TROUBLES = { failed: "it failed", unwell: "it is unhealthy" };

const troubles = ({ state, detail, files_changed_at: changed }) =>
  [TROUBLES[state], detail, changed && `its files were changed ${when(changed)}`].filter(Boolean).join(": ");
const spare = ({ spare: version, spare_until: until }) =>
  version && `version ${version} runs as a spare${until ? `, until ${clock(until)}` : ""}`;
const isChanging = one => ["pending", "changing"].includes(one.state);
const ABSENCES = { maintenance: "is in maintenance", stopped: "is stopped" };
const runs = one => [
  link(`artifact/${one.name}`),
  ` ${ABSENCES[one.state] ?? one.version ?? "isn't running"}`,
  isChanging(one) && one.wanted_version && ` → ${one.wanted_version}`,
];
const tags = labels =>
  Object.entries(labels)
    .map(pair => pair.join("="))
    .map(label => [h("a", { class: "tag", href: `#/hosts${query({ label })}` }, label), " "]);
const few = items => [
  items.slice(0, CELL_ITEMS),
  items.length > CELL_ITEMS && ` and ${items.length - CELL_ITEMS} more`,
];

function hostRow({ state, host: { host_id: name, silent_since: silent, artifacts, labels } }, artifact) {
  const shown = artifacts.filter(one => !artifact || one.name === artifact);
  return h(
    "tr",
    { "data-id": name },
    h("th", { scope: "row" }, link(`host/${name}`)),
    h("td", null, h("div", { class: "say" }, mark(STATES[state].mark), capital(STATES[state].word))),
    h(
      "td",
      null,
      silent && "Last ran ",
      shown.length > 0 ? few(shown.map((one, i) => [i > 0 && ", ", runs(one)])) : "nothing",
      artifacts.filter(troubles).map(one => h("small", null, `${one.name}: ${troubles(one).split("\n")[0]}`)),
    ),
    h("td", { class: "wide" }, few(tags(labels))),
    h(
      "td",
      { class: "r wide" },
      time(
        silent ??
          shown
            .map(one => one.since ?? "")
            .sort()
            .at(-1),
      ),
    ),
  );
}

export const hostTable = ({ items }, artifact) =>
  table(
    "hosts",
    [["Host"], ["State"], ["Runs"], ["Labels", "wide"], ["Since", "r wide"]],
    items.map(item => hostRow(item, artifact)),
  );

function fleetVerdict({ total, counts }, { hosts: { known }, basis }, conditions, [sick]) {
  const bad =
    ["failing", "silent"]
      .filter(state => counts[state])
      .map(state => `${count(counts[state], "host is", "hosts are")} ${state}`)
      .join(", and ") ||
    (sick && serviceSentence(sick)) ||
    (conditions[0]?.rank === "harm" && "Some hosts run a release that has a problem");
  if (total === 0)
    return verdict({
      text: "No host has joined yet",
      detail: "A host appears here when its agent, edged, first reaches a node.",
    });
  return verdict({
    text:
      bad ||
      (known ? `${count(total, "host is", "hosts are")} healthy` : "No host is known to be in trouble"),
    mark: bad ? "harm" : known ? "done" : "unknown",
    detail: basis,
  });
}

const choices = (counts, between) =>
  Object.entries(counts)
    .flatMap(([name, values]) =>
      Object.entries(values).map(([value, many]) => [
        name + between + value,
        `${name}${between}${value} (${number(many)})`,
      ]),
    )
    .sort();

const agentLinks = ({ agents }) =>
  Object.keys(agents)
    .sort()
    .map((version, i) => [
      i > 0 && ", ",
      h(
        "a",
        { href: `#/hosts${query({ find: `agent:${version}` })}` },
        `${version} on ${count(agents[version], "host")}`,
      ),
    ]);

export async function hosts({ find, runs: chosen = "", label, state, cursor }) {
  const [artifact, ...version] = chosen.split(" ");
  const [fleet, attention] = await Promise.all([
    read("/v1/fleet", { find, artifact, version: version.join(" "), label, state, cursor, limit: PAGE_ROWS }),
    readAttention(),
  ]);
  const conditions = attention.items.filter(
    item => item.id.startsWith("hosts/") || (item.id.startsWith("rollout/") && item.rank === "harm"),
  );
  const sick = (await readServices(attention)).items.filter(isSick);
  return [
    fleetVerdict(fleet, attention, conditions, sick),
    sick.map(service => sickCard(service)),
    conditions.length > 0 &&
      card("Needs attention", {}, rows(conditions.map(item => conditionRow(item, sick.length === 0)))),
    fleet.total > 0 && [
      soft("Agents: ", agentLinks(fleet)),
      filters(
        filter("find", "Name, label or version"),
        filter("runs", "Version", choices(fleet.versions, " ")),
        filter("label", "Label", choices(fleet.labels, "=")),
        filter(
          "state",
          "State",
          Object.entries(STATES).map(([name, { word }]) => [
            name,
            `${word} (${number(fleet.counts[name] ?? 0)})`,
          ]),
        ),
      ),
      card(
        "Hosts",
        { about: `${number(fleet.matching)} of ${number(fleet.total)}, the worst first` },
        hostTable(fleet, artifact) || body(soft("No host matches these filters.")),
        next(fleet),
      ),
    ],
  ];
}

const absence = ({ state, by, since }) =>
  `${state === "out" ? "" : `${state}, `}since ${when(since)}, by ${who(by)}`;

function oneOff({ command: name, arguments: words = [], state, detail, by, ordered_at: at }) {
  return h(
    "small",
    { class: ["failed", "unknown"].includes(state) && "harm" },
    "Last command: ",
    h("code", null, [name, ...words].join(" ")),
    `, by ${who(by)}${at ? `, ${when(at)}` : ""}: ` +
      `${[state.replace("_", " "), detail].filter(Boolean).join("; ")}`,
  );
}

const artifactRow = (one, silent, fails) =>
  row({
    id: one.name,
    mark: silent
      ? "unknown"
      : fails || troubles(one)
        ? "harm"
        : isChanging(one)
          ? "going"
          : one.version
            ? "done"
            : "later",
    text: runs(one),
    at: one.since,
    detail: [
      one.why,
      one.waits,
      one.pinned_by && `pinned by ${one.pinned_by}`,
      one.stop && `its stop: ${absence(one.stop)}`,
      spare(one),
      one.stopped_first && `it stopped first, because ${one.stopped_first}`,
    ]
      .filter(Boolean)
      .map(capital)
      .join(". "),
    more: [
      troubles(one) && h("pre", null, capital(troubles(one))),
      one.run && oneOff(one.run),
      one.plan_id && soft("Release: ", link(`rollout/${one.plan_id}`)),
    ],
  });

export async function host(_, name) {
  const [one, trail] = await Promise.all([
    read(path`/v1/hosts/${name}`),
    optional(readHistory({ resource: name })),
  ]);
  const services = await Promise.all(
    one.artifacts.slice(0, WORKERS_MAX).map(row => readService(row.name, { host: name })),
  );
  const sickHere = row =>
      services
        .filter(service => service.artifact === row.name)
        .flatMap(failingHosts)
        .filter(sick => sick.host_id === name),
    fails = row => sickHere(row).length > 0;
  const { silent_since: silent, artifacts, relay } = one,
    troubled = artifacts.find(row => fails(row) || troubles(row)),
    running = count(artifacts.filter(row => row.version).length, "artifact");
  return [
    verdict({
      text:
        `${name} ` +
        `${silent ? "is silent" : troubled ? `has a problem with ${troubled.name}` : `reports ${running}`}`,
      mark: silent ? "unknown" : troubled && "harm",
      crumbs: [h("a", { href: "#/hosts" }, "Hosts"), ` / ${name}`],
      detail: silent && `It fell silent ${when(silent)}. What it runs now is not known.`,
    }),
    artifacts.filter(fails).map(row =>
      card(
        `Why ${row.name} is unhealthy here`,
        {},
        sickRows(
          sickHere(row),
          services.find(service => service.artifact === row.name),
        ),
      ),
    ),
    h(
      "div",
      { class: "split" },
      card(
        silent ? "What it last ran" : "What it runs",
        {},
        rows(artifacts.map(row => artifactRow(row, silent, fails(row)))) || body(soft("Nothing.")),
      ),
      section(
        "The machine",
        facts([
          ["Labels", Object.keys(one.labels).length > 0 && tags(one.labels)],
          ["Maintenance", one.maintenance && capital(absence(one.maintenance))],
          ["Agent", one.agent_version],
          ["Enrolled", time(one.enrolled_at)],
          ["Follows", one.follows_cluster && `another cluster, ${one.follows_cluster}`],
          [
            "Relay",
            relay &&
              `${count(relay.deadletters, "dead letter")}${relay.behind ? "; a peer takes nothing" : ""}`,
          ],
        ]),
        command(`autonomy fleet describe ${name}`),
      ),
    ),
    history(trail, { find: name }),
  ];
}
