// Machines: the nodes of the cluster, and the hosts that need someone.
import { ask, optional, read } from "./api.js";
import { ROWS_MAX, command, facts, filter, next, row, rows, section, soft, title } from "./parts.js";
import { capital, clock, count, when } from "./words.js";

function lag(member, cluster) {
  if (member.applied_index === null) return `${cluster.node_id} doesn't know how far it is`;
  const behind = cluster.commit_index - member.applied_index;
  return behind > 0 ? `${count(behind, "entry", "entries")} behind` : "up to date";
}

function nodeRow(member, cluster) {
  const name = member.name ?? member.address, role = member.leader ? "leads" : { voter: "follows" }[member.role] ?? `is a ${member.role}`;
  const about = [member.url, member.version && `version ${member.version}`, member.reachable && lag(member, cluster)].filter(Boolean).join(", ");
  return member.reachable
    ? row({ id: name, text: `${name} ${role}`, detail: about })
    : row({ id: name, rank: "waits", text: `${name} doesn't answer ${cluster.node_id}`, detail: about, more: command("autonomy ha status") });
}

function backup({ error, items }) {
  if (error) return `Not known: ${error.message}`;
  return items.length > 0 ? `${when(items[0].created_at)}, on ${items[0].node}: ${items[0].status}` : "There is none";
}

const STATES = { failed: "failed", unwell: "is unwell" };

const troubles = ({ state, detail, files_changed_at: changed }) =>
  [STATES[state], detail, changed && `its files were changed ${when(changed)}`].filter(Boolean).join(": ");

function hostRow({ host_id: name, silent_since: silent, artifacts }) {
  const troubled = artifacts.filter(troubles);
  const runs = artifacts.filter(one => one.version).map(one => `${one.name} ${one.version}`).join(", ") || "nothing";
  const changes = artifacts.filter(one => ["pending", "changing"].includes(one.state)).map(one => ` A change of ${one.name} is pending.`).join("");
  return row({
    id: name, rank: silent ? "harm" : troubled.length > 0 && "waits", text: silent ? `${name} is silent` : name, at: silent,
    detail: `It ${silent ? "last ran" : "runs"} ${runs}.${changes}`,
    more: [troubled.map(one => soft(`${one.name}: ${troubles(one)}`)), (silent || troubled.length > 0) && command(`autonomy fleet describe ${name}`)],
  });
}

function noHost(find, page, { known, total }) {
  if (page.next_cursor) return "None among those that were looked at so far.";
  if (find) return `No host has "${find}" in its name.`;
  if (total === 0) return "No host has joined yet.";
  return known ? "None: no host is silent, crashing or changed." : "None is known. Which hosts are silent can't be told yet.";
}

export async function machines({ find, cursor }) {
  const [cluster, backups, { basis, hosts }, page] = await Promise.all([
    ask("GET", "/v1/ha/status"), optional(ask("GET", "/v1/ha/backups?limit=1")), read("/v1/attention"),
    read("/v1/hosts", { find, cursor, troubled: !find, limit: ROWS_MAX })]);
  const here = cluster.node_id, ends = cluster.certificate_ends_at;
  return [
    title("Machines"), soft(basis),
    section("Nodes", rows(cluster.members.map(member => nodeRow(member, cluster))),
      facts([[`Disk of ${here}`, cluster.disk_full ? "Full: it takes no changes" : "It takes changes"],
        [`Certificate of ${here}`, ends && `Ends at ${clock(ends)}`], ["Last backup", capital(backup(backups))]])),
    section("Hosts", filter("find", "Find any host"), !find && soft("Those that need someone:"),
      rows(page.items.map(hostRow)) || soft(noHost(find, page, hosts)), next(page)),
  ];
}
