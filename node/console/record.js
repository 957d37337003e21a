// Record: the audit trail, to be filtered, verified and taken away.
import { optional, query, read, send } from "./api.js";
import { actions, button, command, filter, line, lines, next, section, soft, title } from "./parts.js";
import { h, show } from "./view.js";
import { count, number } from "./words.js";

const PAGE_ROWS = 100;
const VERIFY_STEP = 20000;
const CATEGORIES = ["rollout", "rollback", "flags", "ha", "auth", "cert", "relay", "system"];

let outcome = ""; // of the last thing that a button did

function tell(text) {
  outcome = text;
  const place = document.querySelector("#outcome");
  if (place) show(place, [new Text(text)]);
}

async function verify() {
  for (let cursor, records = 0; ;) {
    tell(`Verifying: ${count(records, "record")} so far.`);
    const part = await optional(read("/v1/audit/verify", { limit: VERIFY_STEP, cursor }));
    if (part.error) return tell(`Not verified: ${part.error.message}`);
    if (!part.valid) return tell(`The chain is broken at record ${part.first_bad_seq}: ${part.detail}`);
    records += part.records;
    cursor = part.next_cursor;
    if (!cursor) return tell(`The chain is whole: ${count(records, "record")}, up to number ${part.last_seq}.`);
  }
}

async function save(asked) {
  const file = await optional(send("GET", `/v1/audit${query({ ...asked, format: "csv", consistency: "stale" })}`).then(answer => answer.blob()));
  if (file.error) return tell(`Not exported: ${file.error.message}`);
  const href = URL.createObjectURL(file);
  h("a", { href, download: "audit.csv" }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60000);
}

/** Records are numbered without gaps, so the numbers tell what a filter hides. */
async function hidden(page, cursor) {
  const end = async order => (await read("/v1/audit", { limit: 1, order })).items[0]?.seq ?? 0;
  const [newest, oldest] = await Promise.all([cursor ? page.items[0]?.seq : end("desc"), page.next_cursor ? page.items.at(-1)?.seq : end("asc")]);
  if (newest === undefined || oldest === undefined) return "No record on this page fits the filter.";
  return `Of records ${oldest} to ${newest} the filter hides ${number(Math.max(0, newest - oldest + 1 - page.items.length))}.`;
}

export const recordLine = ({ seq, timestamp, actor, text }, kind) => line({ id: seq, kind, text: [h("small", null, `${seq} `), text], actor, at: timestamp });

export async function record({ category, outcome: result, actor, resource, cursor }) {
  const filters = { category, outcome: result, actor, resource }, asked = { ...filters, cursor, order: "desc", limit: PAGE_ROWS };
  const page = await read("/v1/audit", { ...asked, text: true }), filtered = Object.values(filters).some(Boolean);
  return [
    title("Record"), h("p", null, "All that was decided, newest first. ", h("a", { href: "#/incidents" }, "Incidents"), " say what belongs together."),
    actions(button("Verify the chain", verify), button("Export this page", () => save(asked))), h("p", { id: "outcome", role: "status" }, outcome),
    h("div", { class: "filters", "data-id": "filters" }, filter("category", "Category", CATEGORIES),
      filter("outcome", "Outcome", ["success", "failure", "denied", "pending"]), filter("actor", "Who, exactly"), filter("resource", "What, exactly")),
    filtered && soft(await hidden(page, cursor)), lines(page.items.map(one => recordLine(one))), next(page, "Older records"),
    section("All of it", command("autonomy audit export --format json > audit.json")),
  ];
}
