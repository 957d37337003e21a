// Incidents: what belongs together, what is still missing, and what happened.
import { now, optional, path, read } from "./api.js";
import { ROWS_MAX, actions, button, command, facts, line, lines, linkTo, next, row, rows, section, soft, title, unread } from "./parts.js";
import { recordLine } from "./record.js";
import { sheet } from "./sheet.js";
import { h } from "./view.js";
import { capital, clock, count, number, when, who } from "./words.js";

const LOOK_BACK_MS = 3600000;
const TITLE_LETTERS_MAX = 120;
const MARKS = { met: "✓ Met", open: "○ Open", unknown: "? Unknown", none: "– None" };

/** @param planId  is attached @param at  when it went wrong: the incident begins an hour before */
export function openIncident({ title: text = "", planId, at = now() }) {
  const since = new Date(new Date(at) - LOOK_BACK_MS).toISOString();
  sheet({
    path: "/v1/incidents", body: { since, attach: planId && [`plan/${planId}`] }, done: ({ id }) => linkTo(`incident/${id}`),
    fields: [{ name: "title", label: "What is wrong?", value: text.slice(0, TITLE_LETTERS_MAX) }],
    told: { title: "Open an incident?", deed: "Open it", text: `It begins at ${clock(since)}${planId ? `, and is about ${planId}` : ""}. Alert targets are told.` },
  });
}

function deeds({ id, closed, cause, checks }) {
  const route = path`/v1/incidents/${id}`, missing = checks.filter(check => check.name !== "cause" && ["open", "unknown"].includes(check.answer));
  const note = { path: `${route}/notes`, fields: [{ name: "text", label: "What did you see, or think?", long: true }], done: "It is noted",
    told: { title: "Add a note", deed: "Note it", text: "A note is never edited: a correction is another note." } };
  const attach = { path: `${route}/attachments`, fields: [{ name: "attach", label: "What?", list: true }], done: "It is attached",
    told: { title: "Attach something", deed: "Attach it", text: "Such as plan/checkout-7, switch/checkout, host/web-1, fix=… or review=https://…" } };
  const close = { path: `${route}/close`, done: `Incident ${id} is closed`,
    fields: [{ name: "cause", label: "What was the cause?", value: cause, optional: true },
      { name: "reason", label: "If a check isn't met: why close it now?", optional: missing.length === 0 }],
    told: { title: `Close incident ${id}?`, deed: "Close it", reversible: false,
      text: missing.length > 0 ? `The record will say that these are not met: ${missing.map(check => check.name).join(", ")}.` : "The answer of every check goes on record." } };
  return [button("Note…", () => sheet(note)), button("Attach…", () => sheet(attach)), !closed && button("Close…", () => sheet(close))];
}

const checkRow = ({ name, answer, text, since, seq, command: brings }) => row({
  id: name, rank: answer, mark: MARKS[answer], text: capital(name), detail: seq ? `${capital(text)} (record ${seq})` : capital(text), at: since,
  more: brings && command(brings),
});

function attachment({ name, value, sha256 }) {
  if (value == null && !sha256) return [name.split("/")[0], h("a", { href: linkTo(name) }, name.slice(name.indexOf("/") + 1))];
  return [name, /^https?:\/\//.test(value) ? h("a", { href: value, rel: "noreferrer" }, value) : [value, sha256 && `SHA-256 ${sha256}`].filter(Boolean).join(", ")];
}

function timeline(page) {
  if (page.error) return unread(page.error);
  const folded = ({ seq, text, timestamp }) => line({ id: seq, kind: "soft", text, at: timestamp });
  return [lines(page.items.map(item => item.kind === "folded" ? folded(item) : recordLine(item, item.kind))), next(page, "Later")];
}

export async function incident({ cursor }, id) {
  const route = path`/v1/incidents/${id}`;
  const [one, page] = await Promise.all([read(route), optional(read(`${route}/timeline`, { cursor, limit: ROWS_MAX }))]);
  const asked = one.checks.filter(check => check.answer !== "none"), met = asked.filter(check => check.answer === "met");
  return [
    title(`Incident ${one.id}: ${one.title}`),
    h("p", null, one.closed ? `Closed ${when(one.closed)}. ` : "It is open. ", `Met: ${number(met.length)} of ${count(asked.length, "check")}.`),
    actions(deeds(one)), section("Checks", rows(one.checks.map(checkRow))),
    section("About it", facts([["Since", when(one.since)], ["Opened", `${when(one.opened)}, by ${who(one.opened_by)}`], ["Cause", one.cause], ...one.attached.map(attachment)]),
      command(`autonomy incident show ${one.id} --format markdown`)),
    section("Timeline", timeline(page)),
  ];
}

export const incidentRow = ({ id, title: text, opened, closed, cause }) =>
  row({ id, rank: !closed && "waits", href: linkTo(`incident/${id}`), text: `Incident ${id}: ${text}`, detail: closed && `Closed. ${cause ?? ""}`, at: opened });

export async function incidents({ cursor }) {
  const page = await read("/v1/incidents", { cursor, limit: ROWS_MAX });
  return [title("Incidents"), actions(button("Open an incident…", () => openIncident({}))), rows(page.items.map(incidentRow)) || soft("None has been opened yet."), next(page)];
}
