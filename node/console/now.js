// Now: the services' health, what is under way, the fleet, the cluster, and recent changes.
import { optional, path, read } from "./api.js";
import { clusterCard, readCluster } from "./cluster.js";
import { advice, conditionRow, explain, readAttention, undoButton } from "./conditions.js";
import { glance } from "./errors.js";
import { incidentRow, openIncident } from "./incident.js";
import { body, button, card, column, line, lines, link, rows, soft, unread, verdict } from "./parts.js";
import { lacksQuorum, quorumCards } from "./quorum.js";
import { planOf } from "./remedies.js";
import {
  evidence,
  isSick,
  readServices,
  remedy,
  serviceCause,
  serviceMark,
  serviceRow,
  serviceSentence,
  speaksFor,
} from "./service.js";
import { changesCard, readRecentChanges } from "./settings.js";
import { sentence, stairs } from "./stairs.js";
import { tiles } from "./tiles.js";
import { h } from "./view.js";
import { count, number, when } from "./words.js";

const UNFOLDED = 3;

/** Problems are never folded. `total` also counts those that the node has left out. */
function group(name, all, rank, total, offers = () => true) {
  const items = all.filter(item => item.rank === rank).map(item => conditionRow(item, offers(item))),
    folded = rank === "harm" ? [] : items.splice(UNFOLDED);
  const leftOut = total - items.length - folded.length;
  return (
    total > 0 &&
    column(
      name,
      rows(items),
      folded.length > 0 &&
        h(
          "details",
          { "data-id": "folded" },
          h("summary", null, `${number(folded.length)} more`),
          rows(folded),
        ),
      leftOut > 0 &&
        body(soft(`${number(leftOut)} more don't fit here: look under Releases, Flags and Hosts.`)),
    )
  );
}

/**
 * No row says that users are harmed. A missing node, or a service of unknown health, is still no reason for a
 * tick.
 */
function calmVerdict({ verdict: words, basis, nodes, hosts, recovery_unconfirmed: isUnconfirmed }, services) {
  const away = nodes.total - nodes.reachable;
  if (away > 0)
    return verdict({
      text: link(
        "cluster/",
        `${away} of ${count(nodes.total, "node")} ${away === 1 ? "doesn't" : "don't"} answer`,
      ),
      mark: "risk",
      detail: basis,
    });
  const isSure = !isUnconfirmed && services.every(service => service.health === "healthy");
  return verdict({
    text: isSure ? words : "No known problems",
    mark: isSure && hosts.known ? "done" : "unknown",
    detail: basis,
  });
}

async function rowVerdict(worst, { verdict: words, basis }) {
  const progress = worst.undo ? await optional(read(path`/v1/releases/${planOf(worst)}`, {}, 1500)) : {};
  return [
    verdict({
      text: link(worst.id, sentence(worst)),
      mark: "harm",
      crumbs: `${words}. ${basis}`,
      aside: glance(progress),
      buttons: undoButton(worst),
      detail: explain(worst),
    }),
    h("div", { class: "foot", "data-id": "advice" }, advice(worst)),
  ];
}

const serviceVerdict = service => [
  verdict({
    text: link(`artifact/${service.artifact}`, serviceSentence(service)),
    mark: "harm",
    detail: serviceCause(service),
    buttons: remedy(service),
  }),
  evidence(service),
];

async function verdictCard(attention, services, open) {
  const { counts, items } = attention,
    sick = services.items.find(service =>
      counts.harm > 0 ? isSick(service) : serviceMark(service) === "harm",
    );
  const worst = !sick && counts.harm > 0 && items[0],
    rest = services.items.filter(service => service !== sick);
  const isToldAbove = item => sick && speaksFor(sick, item);
  const others = items
    .filter(item => item !== worst)
    .map(item => (item.suspects === sick?.suspect?.text ? { ...item, suspects: null } : item));
  return h(
    "div",
    { class: sick || worst ? "card lead alarm" : "card lead", "data-id": "lead" },
    sick
      ? serviceVerdict(sick)
      : worst
        ? await rowVerdict(worst, attention)
        : calmVerdict(attention, services.items),
    h(
      "div",
      { class: "also" },
      rest.length > 0 &&
        column(
          sick ? "Other services" : "Services",
          rows(rest.map(serviceRow)),
          services.isCut && body(soft("More are under Releases.")),
        ),
      group(
        sick ? "Needs attention" : "Other problems",
        others,
        "harm",
        counts.harm - (worst ? 1 : 0),
        item => !isToldAbove(item),
      ),
      group("Waiting for a person", others, "waits", counts.waits),
      group("On purpose", others, "held", counts.held),
      (open.error || open.items.length > 0) &&
        column("Open incidents", open.error ? body(unread(open.error)) : rows(open.items.map(incidentRow))),
    ),
    attention.lacks && h("p", { class: "foot" }, attention.lacks),
  );
}

function changeLine({ seq, timestamp, actor, text, subject, automatic }, mayOpen) {
  const offer =
    mayOpen &&
    automatic &&
    /^(rollout|artifact)\//.test(subject) &&
    /rolled back/.test(text) &&
    button("Open an incident…", () => openIncident({ title: text.split(":")[0], at: timestamp }), "small");
  return line({ id: seq, text: subject ? link(subject, text) : text, actor, at: timestamp, more: offer });
}

function changes({ error, items, searched_to: searchedTo }, mayOpen) {
  if (error) return body(unread(error));
  return (
    lines(items.map(change => changeLine(change, mayOpen))) ||
    body(soft(`None since ${when(searchedTo)}. Record has older ones.`))
  );
}

function fleetCard(fleet, { total, silent, known }) {
  const about = known
    ? `${number(total - silent)} of ${count(total, "host")} answer`
    : `${count(total, "host")}, status unconfirmed`;
  return (
    total > 0 &&
    card(
      "Fleet",
      { about, end: h("a", { href: "#/hosts" }, "Hosts →") },
      body(fleet.error ? unread(fleet.error) : tiles(fleet.groups)),
    )
  );
}

export async function overview() {
  const [attention, restarts, changed, open, running, fleet, cluster] = await Promise.all([
    readAttention(),
    readRecentChanges(),
    ...[
      read("/v1/changes", { limit: 5 }),
      read("/v1/incidents", { state: "open" }),
      read("/v1/releases", { limit: 6 }),
      read("/v1/fleet", { limit: 1 }),
      readCluster(1),
    ].map(optional),
  ]);
  const services = await readServices(attention),
    quorum = lacksQuorum(attention) && (await quorumCards(services.items));
  return [
    await verdictCard(attention, services, open),
    quorum,
    changesCard({
      ...restarts,
      items: restarts.items.filter(one => !attention.items.some(item => item.restart_id === one.restart_id)),
    }),
    running.total !== 0 &&
      card(
        "Under way",
        {
          about:
            running.total > 0 && "A step is as high as its share of the hosts. Dotted steps are planned.",
          end: h("a", { href: "#/releases" }, "All releases →"),
        },
        stairs(running, services.items),
        attention.releases.map(
          ({ subject, waits }) => waits && h("p", { class: "foot" }, `${subject} waits: ${waits}.`),
        ),
      ),
    h(
      "div",
      { class: "trio" },
      fleetCard(fleet, attention.hosts),
      clusterCard(cluster),
      (changed.items?.length !== 0 || changed.searched_to) &&
        card(
          "Recent changes",
          { end: h("a", { href: "#/record" }, "Record →") },
          changes(changed, open.items?.length === 0),
        ),
    ),
  ];
}
