// Cluster: its nodes and their links, what it survives, who led when, and its backups.
import { ask, now, optional, read } from "./api.js";
import { across, box, chart, curve, label, scale, timeAxis, upright } from "./chart.js";
import { advice, conditionRow, explain, readAttention } from "./conditions.js";
import { drillButton, drillCard, readDrills } from "./drills.js";
import {
  body,
  button,
  card,
  command,
  facts,
  linkTo,
  row,
  rows,
  section,
  soft,
  unread,
  verdict,
} from "./parts.js";
import { lacksQuorum, quorumCards } from "./quorum.js";
import { readServices, sickCard } from "./service.js";
import { sheet } from "./sheet.js";
import { sentence } from "./stairs.js";
import { h } from "./view.js";
import { clock, count, hour, ms, number, when } from "./words.js";

const CAUSES = { election: "by election", transfer: "by a handover", crash: "after a failure" };

const lastZones = new Map(); // a node that doesn't answer has no zone in the status

export async function readCluster(backupCount) {
  const [ha, backups] = await Promise.all([
    ask("GET", "/v1/ha/status"),
    optional(ask("GET", `/v1/ha/backups?limit=${backupCount}`)),
  ]);
  for (const member of ha.members) {
    member.place =
      member.zone ??
      (member.lag_ms === null || !member.reachable
        ? (lastZones.get(member.name) ?? "Zone not known")
        : "No zone is set");
    lastZones.set(member.name, member.place);
  }
  return { ha, backups };
}

const millis = value => (value === null ? "not known" : value < 1 ? "under 1 ms" : `${number(value)} ms`);
const isAway = member => !member.reachable || member.stale;
const nodeClass = member => `node ${isAway(member) ? "away" : member.leader ? "leads" : ""}`;
const role = member =>
  !member.reachable
    ? "doesn't answer"
    : member.stale
      ? "is stale"
      : member.leader
        ? "leads"
        : member.role === "voter"
          ? "follows"
          : `is a ${member.role}`;
const byName = members => members.toSorted((a, b) => a.name.localeCompare(b.name));
const chip = member =>
  h("li", { class: nodeClass(member) }, member.name, h("span", { class: "unseen" }, ` ${role(member)}`));

function zones({ members }) {
  const all = [...new Set(members.map(member => member.place))].sort();
  return h(
    "div",
    { class: "zones mini" },
    all.map(zone =>
      h(
        "div",
        { class: "zone" },
        h("small", null, zone),
        h(
          "ul",
          null,
          byName(members)
            .filter(member => member.place === zone)
            .map(chip),
        ),
      ),
    ),
  );
}

function nodeBox(member, ha) {
  const behind = member.applied_index === null ? 0 : ha.commit_index - member.applied_index;
  return h(
    "div",
    { class: nodeClass(member) },
    h("p", null, h("b", null, member.name), " ", h("span", null, role(member))),
    member.reachable &&
      facts(
        [
          ["Round trip", member.name === ha.node_id ? "this node" : millis(member.round_trip_ms)],
          ["Lag", millis(member.lag_ms) + (behind > 0 ? `, ${count(behind, "entry", "entries")}` : "")],
          ["Disk sync", millis(member.sync_ms)],
          ["Version", member.version],
        ],
        "right",
      ),
    h("small", null, member.url),
  );
}

/**
 * Curves from the middle of one edge to each of the nodes at the other.
 * @param from  0 is the left edge, 100 the right one
 */
function links(members, from) {
  const bend = Array.from({ length: 21 }, (_, i) => [
      Math.abs(from - 5 * i),
      (1 - Math.cos((Math.PI * i) / 20)) / 2,
    ]),
    rise = i => ((i + 0.5) * 100) / members.length - 50;
  return h(
    "div",
    { class: "links" },
    chart(
      "",
      null,
      members.map((member, i) =>
        curve(
          bend.map(([x, part]) => [x, 50 + rise(i) * part]),
          isAway(member) ? "l-away" : "l-new",
        ),
      ),
      members.map((member, i) =>
        label(
          50,
          50 + rise(i) / 2,
          member.reachable ? millis(member.round_trip_ms) : "silent",
          `mid halo ${isAway(member) ? "waits" : "ink"}`,
          0,
          -6,
        ),
      ),
    ),
  );
}

/** The node that answers is in the middle, because it knows only its own links. */
function nodeMap(ha) {
  const own = ha.members.filter(member => member.name === ha.node_id);
  const right = byName(ha.members)
      .filter(member => !own.includes(member))
      .sort((a, b) => a.place.localeCompare(b.place)),
    left = right.splice(0, right.length >> 1);
  const side = (members, kind) =>
    h(
      "ul",
      { class: kind },
      members.map(member =>
        h(
          "li",
          { class: isAway(member) ? "zone away" : "zone", "data-id": member.name },
          h("small", null, member.place),
          nodeBox(member, ha),
        ),
      ),
    );
  return h(
    "div",
    { class: "zones map" },
    left.length > 0 && [side(left, "peers"), links(left, 100)],
    side(own, "own"),
    right.length > 0 && [links(right, 0), side(right, "peers")],
  );
}

function survives({ voters, zones: spare, critical_zones: critical }) {
  if (voters === null) return "not known";
  return voters === 0
    ? "no node failure"
    : `the loss of ${count(voters, "node")}` +
        (spare.length > 0 && critical.length === 0 ? ", or of any zone" : "");
}

function marginCard({ members, can_lose: margin, node_id: here }) {
  const voters = byName(members).filter(member => member.role === "voter");
  const outcome = (what, lasts) =>
    row({
      id: what,
      mark: lasts ? "done" : "risk",
      text: `If ${what} fails, changes ${lasts ? "continue" : "stop"}`,
      detail: !lasts && "Hosts would keep what they run.",
    });
  return card(
    "What it survives now",
    { end: `${Math.floor(voters.length / 2) + 1} of ${count(voters.length, "voter")} needed` },
    body(h("ul", { class: "votes" }, voters.map(chip))),
    margin.voters === null
      ? body(soft(`Not known: ${here} sees no healthy majority.`))
      : rows([
          outcome(voters.some(isAway) ? "one more node" : "a node", margin.voters > 0),
          ...margin.zones.map(zone => outcome(`zone ${zone}`, true)),
          ...margin.critical_zones.map(zone => outcome(`zone ${zone}`, false)),
        ]),
  );
}

function leaderCard({ error, items }, ha) {
  if (error || items.length === 0) return error && section("Who led", unread(error));
  const nodes = [...new Set([...ha.members, ...items].map(one => one.name))].sort(),
    from = ms(items.at(-1).acquired_at),
    x = scale(from, now());
  const y = name => ((nodes.indexOf(name) + 0.5) * 100) / nodes.length;
  function term({ name, acquired_at: began, ended_at: ended, cause }, i) {
    const left = x(ms(began)),
      fill = ended ? "f-grey" : ha.leader.holder_id === name ? "f-new" : "f-hatch";
    return [
      items[i + 1] && upright(left, "rule", y(items[i + 1].name), y(name)),
      box(left, Math.max(left + 0.5, x(ended ? ms(ended) : now())), y(name) - 4, y(name) + 4, fill, 2),
      cause === "crash" && label(left, y(name), "▲", "mid waits halo big"),
    ];
  }
  return card(
    "Who led",
    { about: `${count(items.length, "term")} since ${hour(from)}. ▲ marks a leader's failure.` },
    body(
      h(
        "div",
        { class: "axes flush" },
        chart(
          nodes.length > 5 ? "h5" : "h3",
          null,
          nodes.map(name => [across(y(name), "grid"), label(0, y(name), name.slice(-9), "last ink", -8)]),
          items.map(term),
          timeAxis(from, now()),
        ),
      ),
    ),
    h(
      "details",
      { "data-id": "terms" },
      h("summary", null, "As a list"),
      rows(
        items.map(one =>
          row({ id: one.term, text: `${one.name} took over ${CAUSES[one.cause]}`, at: one.acquired_at }),
        ),
      ),
    ),
  );
}

const lastBackup = ({ error, items }) =>
  error ? "not known" : items.length > 0 ? `${hour(items[0].created_at)}, ${items[0].status}` : "none";

function backupCard({ error, items }) {
  if (error || items.length === 0)
    return section(
      "Backups",
      error ? unread(error) : [soft("There is no backup."), command("autonomy backup create")],
    );
  const [newest] = items,
    y = scale(0, Math.max(...items.map(one => one.bytes)), 100, 0),
    bad = items.filter(one => one.status === "damaged");
  const x = scale(ms(items.at(-1).created_at), now(), 0, 97),
    bar = one =>
      box(
        x(ms(one.created_at)),
        x(ms(one.created_at)) + 2.5,
        y(one.bytes),
        100,
        bad.includes(one) ? "f-hatch-waits" : one === newest ? "f-new" : "f-older",
        2,
      );
  return card(
    "Backups",
    { about: "Their sizes over time" },
    body(
      h(
        "div",
        { class: "strip" },
        chart(
          "h1",
          null,
          across(100, "grid"),
          items.map(bar),
          label(0, 100, hour(items.at(-1).created_at), "", 0, 16),
          label(100, 100, "now", "last", 0, 16),
        ),
      ),
      facts(
        [
          ["Newest", when(newest.created_at)],
          ["Size", `${number(Math.ceil(newest.bytes / 1000))} KB, on ${newest.node}`],
          ["Status", newest.status],
          ["Damaged", bad.length > 0 && `${bad.length} of ${items.length}`],
        ],
        "right",
      ),
    ),
  );
}

function planFailover({ target }, leader) {
  const text =
    `${leader} steps down once ${target} has all of its log. ` +
    "Changes wait meanwhile, and hosts keep what they run.";
  return {
    path: "/v1/ha/failover",
    body: { target_node: target },
    done: `${target} leads now`,
    told: { title: `Hand leadership to ${target}?`, text, deed: "Hand it over" },
  };
}

function failoverButton({ members, leader }) {
  const choices = byName(members)
    .filter(member => member.role === "voter" && !member.leader && !isAway(member))
    .map(({ name, zone }) => [name, zone ? `${name}, in ${zone}` : name]);
  const question = {
    draft: "failover",
    fields: [{ name: "target", label: "The new leader", choices }],
    next: typed => planFailover(typed, leader.holder_id),
    told: { title: "Which node should lead?" },
  };
  return leader.holder_id && choices.length > 0 && button("Hand over leadership…", () => sheet(question));
}

/** For Now. */
export function clusterCard({ error, ha, backups }) {
  return card(
    "Cluster",
    {
      about: ha && `${ha.members.filter(member => member.reachable).length} of ${ha.members.length} answer`,
      end: h("a", { href: "#/cluster" }, "Nodes →"),
    },
    body(
      error
        ? unread(error)
        : [
            zones(ha),
            facts(
              [
                ["Survives", survives(ha.can_lose)],
                [
                  "Leader",
                  ha.leader.holder_id
                    ? [ha.leader.holder_id, ha.leader.acquired_at && `, since ${hour(ha.leader.acquired_at)}`]
                    : "none",
                ],
                ["Last backup", lastBackup(backups)],
              ],
              "right",
            ),
          ],
    ),
  );
}

export async function cluster({ drill }) {
  const [{ ha, backups }, attention, epochs, drills] = await Promise.all([
    readCluster(28),
    readAttention(),
    optional(ask("GET", "/v1/ha/epochs?limit=50")),
    optional(readDrills(drill)),
  ]);
  const items = attention.items.filter(({ id }) => linkTo(id) === "#/cluster"),
    worst = items[0]?.rank === "harm" && items.shift();
  const isSure = ha.quorum.write_ready && ha.can_lose.voters !== null,
    ends = ha.certificate_ends_at;
  const services = lacksQuorum(attention) ? (await readServices(attention)).items : [],
    quorum = lacksQuorum(attention) && (await quorumCards(services));
  return [
    verdict({
      buttons: !quorum && [failoverButton(ha), drillButton(drills, ha)],
      ...(worst
        ? { text: sentence(worst), mark: "harm", detail: explain(worst) }
        : {
            text: isSure
              ? `The cluster takes changes, and survives ${survives(ha.can_lose)}`
              : `${ha.node_id} sees no healthy majority`,
            mark: !isSure ? "unknown" : ha.can_lose.voters > 0 && !ha.members.some(isAway) ? "done" : "risk",
            detail: attention.basis,
          }),
    }),
    worst && h("div", { "data-id": "advice" }, advice(worst)),
    services.map(service => sickCard(service)),
    quorum,
    items.length > 0 && card("Needs attention", {}, rows(items.map(item => conditionRow(item)))),
    h(
      "div",
      { class: "split", "data-id": "nodes" },
      card(
        "Nodes",
        { about: `Round trips are measured from ${ha.node_id}.` },
        body(nodeMap(ha)),
        ends && h("p", { class: "foot" }, `The certificate of ${ha.node_id} expires at ${clock(ends)}.`),
      ),
      marginCard(ha),
    ),
    drillCard(drills),
    h("div", { class: "split", "data-id": "past" }, leaderCard(epochs, ha), backupCard(backups)),
  ];
}
