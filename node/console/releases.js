// Releases: a row for each artifact.
import { read } from "./api.js";
import { ROWS_MAX, command, linkTo, next, row, rows, search, soft, title } from "./parts.js";
import { PENDING, count, number } from "./words.js";

function spread({ versions, hosts, silent }) {
  const each = versions.map(one => `${one.version} on ${count(one.hosts, "host")}`).join(", ") || "No host runs it";
  return silent > 0 ? `${each}. ${number(silent)} of the ${number(hosts)} are silent.` : `${each}.`;
}

function artifactRow(item) {
  const { artifact, newest } = item;
  return row({
    id: artifact, rank: newest?.rank, href: newest && linkTo(`rollout/${newest.plan_id}`), at: newest?.at, detail: spread(item),
    text: newest ? `${artifact} ${newest.version} ${newest.text}` : `${artifact} came without a release`, more: newest?.pending && soft(PENDING),
  });
}

export async function releases({ find, cursor }) {
  const page = await read("/v1/artifacts", { find, cursor, limit: ROWS_MAX });
  const none = find ? soft(`No artifact has "${find}" in its name.`) : [soft("Nothing has been released yet. This says how:"), command("autonomy rollout plan create --help")];
  return [title("Releases"), search("Find an artifact", page.items.length), rows(page.items.map(artifactRow)) || none, next(page)];
}
