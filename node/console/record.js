// Record: the audit trail, to be filtered, verified and taken away.
import { now, optional, query, read, send } from "./api.js";
import {
  body,
  button,
  card,
  command,
  filter,
  filters,
  line,
  lines,
  link,
  next,
  person,
  section,
  soft,
  unread,
  verdict,
} from "./parts.js";
import { h, show } from "./view.js";
import { count, isLocalTime, number } from "./words.js";

const PAGE_ROWS = 100;
const SEARCH_PAGES = 20; // a node looks at 10,000 records for each
const VERIFY_STEP = 20000;
const SPANS = [
  ["15", "15 minutes"],
  ["60", "hour"],
  ["360", "6 hours"],
  ["1440", "24 hours"],
];
const CATEGORIES = ["rollout", "rollback", "flags", "ha", "auth", "cert", "relay", "system"];

// What a record's resource and fields name, as kinds of link().
const RESOURCES = {
  rollout_plan: "rollout",
  rollout_stage: "rollout",
  kill_switch: "switch",
  flag: "flag",
  host: "host",
  artifact: "artifact",
  incident: "incident",
  member: "node",
  leader: "node",
};
const FIELDS = {
  artifact: "artifact",
  flag: "flag",
  plan_id: "rollout",
  host_ids: "host",
  node_ids: "host",
  failed_ids: "host",
  node: "node",
  successor: "node",
  reported_by: "node",
};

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
    if (!cursor)
      return tell(`The chain is whole: ${count(records, "record")}, up to number ${part.last_seq}.`);
  }
}

/**
 * Joins pages until it has `limit` records, since a search's page may be short or empty. `parts` has the
 * records of each.
 */
async function search(values, ms) {
  const found = { items: [], parts: [], next_cursor: values.cursor };
  do {
    const page = await read(
      "/v1/audit",
      { ...values, cursor: found.next_cursor, limit: values.limit - found.items.length, text: true },
      ms,
    );
    found.parts.push(page.items);
    found.items.push(...page.items);
    found.next_cursor = page.next_cursor;
  } while (found.next_cursor && found.items.length < values.limit && found.parts.length < SEARCH_PAGES);
  return found;
}

const readCsv = async values =>
  (await send("GET", `/v1/audit${query({ ...values, format: "csv", consistency: "stale" })}`)).text();

/** A node sends the columns' names only without a cursor. */
const readColumns = async () => (await readCsv({ limit: 1 })).match(/.*\r\n/)[0];

/**
 * Reads one page's records again. The cursor names the newest of them, so that later records don't move the
 * page.
 */
async function readRows(chosen, items) {
  const rows = await readCsv({ ...chosen, order: "desc", cursor: `d${items[0].seq}`, limit: items.length });
  const missing = items.find(one => !rows.includes(`,${one.hash}\r\n`));
  if (missing) throw new Error(`The node doesn't have record ${missing.seq}. Load the page again.`);
  return rows;
}

async function save(chosen, parts) {
  const texts = await optional(
    Promise.all([
      readColumns(),
      ...parts.filter(items => items.length).map(items => readRows(chosen, items)),
    ]),
  );
  if (texts.error) return tell(`Not exported: ${texts.error.message}`);
  const href = URL.createObjectURL(new Blob(texts, { type: "text/csv" }));
  h("a", { href, download: "audit.csv" }).click();
  setTimeout(() => URL.revokeObjectURL(href), 60000);
}

/** Records are numbered without gaps, so the numbers tell what a filter hides. */
async function hidden(page, cursor) {
  const end = async order => (await read("/v1/audit", { limit: 1, order })).items[0]?.seq ?? 0;
  const [newest, oldest] = await Promise.all([
    cursor ? page.items[0]?.seq : end("desc"),
    page.next_cursor ? page.items.at(-1)?.seq : end("asc"),
  ]);
  if (newest === undefined || oldest === undefined)
    return `No record on this page fits the filter.${page.next_cursor ? " Older ones may." : ""}`;
  return (
    `Of records ${oldest} to ${newest} the filter hides ` +
    `${number(Math.max(0, newest - oldest + 1 - page.items.length))}.`
  );
}

/** A record's sentence, with a link at the first mention of each name. */
function linkNames({ text, resource, resource_type: type, fields }) {
  if (type === "attention") return link(resource, text);
  const named = Object.entries(FIELDS).flatMap(([field, kind]) =>
    (fields?.[field]?.split(/, ?| and .*/) ?? []).filter(Boolean).map(name => [name, `${kind}/${name}`]),
  );
  const own = resource && (RESOURCES[type] === "rollout" ? resource.split("/")[0] : resource),
    subjects = new Map(named);
  if (own && RESOURCES[type]) subjects.set(own, `${RESOURCES[type]}/${own}`);
  const parts = [""];
  for (const word of text.split(/([.,:;)]*(?:\s+|$))/)) {
    if (subjects.has(word)) parts.push(link(subjects.get(word)), "");
    else parts[parts.length - 1] += word;
    subjects.delete(word);
  }
  return type?.startsWith("rollout_") && subjects.has(own) && parts.length === 1
    ? link(subjects.get(own), text)
    : parts;
}

export const recordLine = (one, kind) =>
  line({
    id: one.seq,
    kind,
    text: linkNames(one),
    actor: one.actor,
    at: one.timestamp,
    note: [
      one.approver && one.approver !== one.actor && [", approved by ", person(one.approver)],
      ` · record ${one.seq}`,
    ],
  });

export const readHistory = (values, ms) => search({ limit: 20, ...values }, ms);

/** The newest records about one thing. @param rest  finds the rest on Record */
export const history = ({ error, items, next_cursor }, rest) =>
  card(
    "History",
    { end: h("a", { href: `#/record${query(rest)}` }, "Record →") },
    error
      ? body(unread(error))
      : lines(items.map(one => recordLine(one))) ||
          body(soft(next_cursor ? "Nothing recent is on record." : "Nothing is on record.")),
  );

/** A day in the chosen time zone. A year that is still being typed is no filter yet. */
const moment = (day, time) =>
  /^2\d{3}-/.test(day) && new Date(`${day}T${time}${isLocalTime() ? "" : "Z"}`).toJSON();
const plain = words => words.map(word => [word, word]);

/** It moves once a minute, so that all requests of a screen agree. */
const since = minutes => minutes > 0 && new Date(Math.floor(now() / 60000 - minutes) * 60000).toJSON();

/** A reset is on record under the person who asked for it. */
async function approvalCard({ actor, ...rest }) {
  const { items } = await readHistory({ ...rest, event_type: "killswitch.reset", find: actor });
  const approved = items.filter(one => one.approver === actor && one.actor !== actor);
  return (
    approved.length > 0 &&
    card(`Resets that ${actor} has approved`, {}, lines(approved.map(one => recordLine(one))))
  );
}

export async function record({
  find,
  last,
  from,
  to,
  category,
  outcome: result,
  actor,
  resource,
  event_type,
  cursor,
}) {
  const chosen = {
    find,
    category,
    outcome: result,
    actor,
    resource,
    event_type,
    start_time: [moment(from, "00:00:00"), since(last)].filter(Boolean).sort().at(-1),
    end_time: moment(to, "23:59:59.999"),
  };
  const page = await search({ ...chosen, cursor, order: "desc", limit: PAGE_ROWS });
  return [
    verdict({
      text: "Record",
      detail: [
        "The audit trail of every decision. ",
        h("a", { href: "#/incidents" }, "Incidents"),
        " group related records.",
      ],
      buttons: [
        button("Verify the chain", verify),
        button("Export this page", () => save(chosen, page.parts)),
      ],
    }),
    h("p", { id: "outcome", role: "status" }, outcome),
    filters(
      filter("find", "Word"),
      filter("actor", "Person, exactly"),
      filter("last", "In the last", SPANS),
      filter("from", "From", "date"),
      filter("to", "To", "date"),
      filter("resource", "Name, exactly"),
      filter("category", "Category", plain(CATEGORIES)),
      filter("outcome", "Outcome", plain(["success", "failure", "denied", "pending"])),
      event_type && filter("event_type", "Event", []),
    ),
    actor && (await approvalCard(chosen)),
    card(
      "Newest first",
      { about: Object.values(chosen).some(Boolean) && (await hidden(page, cursor)) },
      lines(page.items.map(one => recordLine(one))),
      next(page, "Older records"),
    ),
    section("All of it", command("autonomy audit export --format json > audit.json")),
  ];
}
