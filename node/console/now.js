// Now: are users hurt, what waits for somebody, and what has changed.
import { optional, read } from "./api.js";
import { incidentRow, openIncident } from "./incident.js";
import { button, line, lines, linkTo, row, rows, section, soft, title, unread } from "./parts.js";
import { rollBack } from "./release.js";
import { h } from "./view.js";
import { number, when } from "./words.js";

const UNFOLDED = 5;

// A list offers only what makes things safer. What exposes users stands on the thing's own page.
function itemRow({ id, rank, subject, text, detail, suspects, since, undo }) {
  const sentence = `${subject} ${text}`;
  const action = undo && button("Roll back…", () => rollBack(id.slice("rollout/".length), sentence), "safer");
  return row({ id, rank, href: linkTo(id), text: sentence, detail: suspects ? `${detail} ${suspects}` : detail, at: since, action });
}

/** Problems are never folded. `total` counts those, too, that the node has left out. */
function group(all, rank, total) {
  const items = all.filter(item => item.rank === rank).map(itemRow), folded = rank === "harm" ? [] : items.splice(UNFOLDED);
  const leftOut = total - items.length - folded.length;
  return [rows(items), folded.length > 0 && h("details", { "data-id": "folded" }, h("summary", null, `${number(folded.length)} more`), rows(folded)),
    leftOut > 0 && soft(`${number(leftOut)} more don't fit here: look under Releases, Switches and Machines.`)];
}

function changeLine({ seq, timestamp, actor, text, subject, automatic }, mayOpen) {
  const offer = mayOpen && automatic && subject?.startsWith("rollout/") && /rolled back/.test(text)
    && button("Open an incident…", () => openIncident({ title: text.split(":")[0], planId: subject.slice("rollout/".length), at: timestamp }), "small");
  return line({ id: seq, text: subject ? h("a", { href: linkTo(subject) }, text) : text, actor, at: timestamp, more: offer });
}

function changes({ error, items, searched_to: searchedTo }, mayOpen) {
  if (error) return unread(error);
  if (items.length > 0) return lines(items.map(change => changeLine(change, mayOpen)));
  return soft(searchedTo ? `None since ${when(searchedTo)}. Record has what is older.` : "None yet.");
}

export async function overview() {
  const [{ verdict, basis, counts, items }, changed, open] = await Promise.all([
    read("/v1/attention"), optional(read("/v1/changes", { limit: 8 })), optional(read("/v1/incidents", { state: "open" }))]);
  return [
    title(verdict, counts.harm > 0 && "harm"), soft(basis), group(items, "harm", counts.harm),
    counts.waits > 0 && section("Waiting for someone", group(items, "waits", counts.waits)),
    counts.held > 0 && section("Kill switches that are on", group(items, "held", counts.held)),
    (open.error || open.items.length > 0) && section("Open incidents", open.error ? unread(open.error) : rows(open.items.map(incidentRow))),
    section("Recent changes", changes(changed, open.items?.length === 0)),
  ];
}
