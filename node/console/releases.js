// Releases: what is under way, and a row for each artifact.
import { optional, read } from "./api.js";
import {
  body,
  card,
  command,
  filter,
  filters,
  link,
  markOf,
  next,
  soft,
  table,
  time,
  verdict,
} from "./parts.js";
import { sentence, stairs } from "./stairs.js";
import { h } from "./view.js";
import { PENDING, count, number } from "./words.js";

const PAGE_ROWS = 50;

const onHosts = versions => versions.map(one => `${one.version} on ${count(one.hosts, "host")}`).join(", ");

function spread({ versions, hosts, silent }) {
  const placed = name =>
    onHosts(versions.map(one => ({ ...one, hosts: one.environments[name] })).filter(one => one.hosts > 0));
  const each =
    Object.keys(versions[0]?.environments ?? {})
      .filter(placed)
      .map(name => `${name}: ${placed(name)}`)
      .join("; ") ||
    onHosts(versions) ||
    "No host runs it";
  return silent > 0 ? `${each}. ${number(silent)} of the ${number(hosts)} are silent.` : each;
}

function artifactRow(item) {
  const { artifact, newest } = item;
  return h(
    "tr",
    { "data-id": artifact },
    h("th", { scope: "row" }, link(`artifact/${artifact}`)),
    h("td", null, spread(item)),
    h(
      "td",
      null,
      newest
        ? [markOf(newest), " ", link(`rollout/${newest.plan_id}`, sentence(newest))]
        : "It came without a release",
      newest?.pending && h("small", null, PENDING),
    ),
    h("td", { class: "r" }, time(newest?.at)),
  );
}

export const artifactTable = ({ items }) =>
  table(
    "stacks",
    [["Artifact"], ["What runs"], ["Newest release"], ["Changed", "r"]],
    items.map(artifactRow),
  );

export async function releases({ find, cursor }) {
  const [page, running] = await Promise.all([
    read("/v1/artifacts", { find, cursor, limit: PAGE_ROWS }),
    !find && !cursor && optional(read("/v1/releases", { limit: 12 })),
  ]);
  const none = find
    ? soft(`No artifact has "${find}" in its name.`)
    : [soft("Nothing has been released yet. This says how:"), command("autonomy release --help")];
  return [
    verdict({ text: "Releases" }),
    filters(filter("find", "Find an artifact")),
    running && running.total !== 0 && card("Under way", {}, stairs(running)),
    card("Artifacts", {}, artifactTable(page) || body(none), next(page)),
  ];
}
