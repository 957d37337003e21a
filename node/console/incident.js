// Incidents: what belongs together, what is still missing, and what happened.
import { now, optional, path, read } from "./api.js";
import {
  ROWS_MAX,
  body,
  button,
  card,
  command,
  facts,
  line,
  lines,
  link,
  linkTo,
  next,
  row,
  rows,
  section,
  soft,
  unread,
  verdict,
} from "./parts.js";
import { readHistory, recordLine } from "./record.js";
import { sheet } from "./sheet.js";
import { h } from "./view.js";
import { capital, clock, count, number, when, who } from "./words.js";

const LOOK_BACK_MS = 3600000;
const TITLE_LETTERS_MAX = 120;
const MARKS = { met: "done", open: "waits", unknown: "unknown", none: "later" };

/**
 * @param planId  is attached in any case
 * @param at  when it went wrong: the incident begins an hour before
 */
export function openIncident({ title: text = "", planId, at = now() }) {
  const since = new Date(new Date(at) - LOOK_BACK_MS).toISOString();
  async function look() {
    const { attach: found = [], more, error } = await optional(read("/v1/incidents/related", { since }));
    if (error?.status === 401) throw error;
    const attach = [...new Set([...found, ...(planId ? [`plan/${planId}`] : [])])];
    const doubt = error
      ? ` The audit trail wasn't searched: ${error.message}`
      : more
        ? " Too much has happened since, so these are only the newest."
        : "";
    return {
      title: "Open an incident?",
      deed: "Open it",
      body: { since, attach },
      text:
        `It begins at ${clock(since)}, and any alert targets are told. Attached: ` +
        `${attach.join(", ") || "nothing yet"}.${doubt}`,
    };
  }
  sheet({
    path: "/v1/incidents",
    draft: `incident ${text}`,
    look,
    done: ({ id }) => linkTo(`incident/${id}`),
    fields: [{ name: "title", label: "What is wrong?", value: text.slice(0, TITLE_LETTERS_MAX) }],
  });
}

function deeds({ id, closed, cause, checks }) {
  const route = path`/v1/incidents/${id}`,
    missing = checks.filter(check => check.name !== "cause" && ["open", "unknown"].includes(check.answer));
  const note = {
    path: `${route}/notes`,
    fields: [{ name: "text", label: "What did you see, or think?", long: true }],
    done: "It is noted",
    told: {
      title: "Add a note",
      deed: "Note it",
      text: "A note is never edited: a correction is another note.",
    },
  };
  const attach = {
    path: `${route}/attachments`,
    fields: [{ name: "attach", label: "What?", list: true }],
    done: "It is attached",
    told: {
      title: "Attach something",
      deed: "Attach it",
      text: "Such as plan/checkout-7, switch/checkout, host/web-1, fix=… or review=https://…",
    },
  };
  const close = {
    path: `${route}/close`,
    done: `Incident ${id} is closed`,
    fields: [
      { name: "cause", label: "What was the cause?", value: cause, optional: true },
      { name: "reason", label: "If a check isn't met: why close it now?", optional: missing.length === 0 },
    ],
    told: {
      title: `Close incident ${id}?`,
      deed: "Close it",
      reversible: false,
      text:
        missing.length > 0
          ? `The record will say that these are not met: ${missing.map(check => check.name).join(", ")}.`
          : "The answer of every check goes on record.",
    },
  };
  return [
    button("Note…", () => sheet(note)),
    button("Attach…", () => sheet(attach)),
    !closed && button("Close…", () => sheet(close)),
  ];
}

/** Digests freeze the commands of checks in their older spellings. */
const RENAMED = [
  ["autonomy rollout plan describe", "autonomy rollout status"],
  ["autonomy rollout plan nodes", "autonomy rollout hosts"],
  ["autonomy rollout plan cancel", "autonomy rollout cancel"],
  ["autonomy ha quorum status", "autonomy cluster quorum"],
];
/** @param {string} line */
const respell = line => RENAMED.reduce((text, [older, newer]) => text.replace(older, newer), line);

const checkRow = ({ name, answer, text, since, seq, command: brings }) =>
  row({
    id: name,
    mark: MARKS[answer],
    text: `${capital(name)}: ${answer}`,
    detail: seq ? `${capital(text)} (record ${seq})` : capital(text),
    at: since,
    more: brings && command(respell(brings)),
  });

function attachment({ name, value, sha256 }) {
  if (value == null && !sha256) return [name.split("/")[0], link(name)];
  return [
    name,
    /^https?:\/\//.test(value)
      ? h("a", { href: value, rel: "noreferrer" }, value)
      : [value, sha256 && `SHA-256 ${sha256}`].filter(Boolean).join(", "),
  ];
}

const noteLine = ({ seq, actor, timestamp, fields }) =>
  line({ id: seq, text: fields.text, actor, at: timestamp });

function timeline(page) {
  if (page.error) return body(unread(page.error));
  const folded = ({ seq, text, timestamp }) => line({ id: seq, kind: "soft", text, at: timestamp });
  return [
    lines(page.items.map(item => (item.kind === "folded" ? folded(item) : recordLine(item, item.kind)))),
    next(page, "Later"),
  ];
}

export async function incident({ cursor }, id) {
  const route = path`/v1/incidents/${id}`;
  const [one, notes, page] = await Promise.all([
    read(route),
    optional(readHistory({ event_type: "incident.noted", resource: id, limit: ROWS_MAX })),
    optional(read(`${route}/timeline`, { cursor, limit: ROWS_MAX })),
  ]);
  const asked = one.checks.filter(check => check.answer !== "none"),
    met = asked.filter(check => check.answer === "met");
  return [
    verdict({
      text: `Incident ${one.id}: ${one.title}`,
      mark: !one.closed && "waits",
      crumbs: [h("a", { href: "#/incidents" }, "Incidents"), ` / ${one.id}`],
      buttons: deeds(one),
      detail: [
        one.closed ? `Closed ${when(one.closed)}. ` : "It is open. ",
        `Met: ${number(met.length)} of ${count(asked.length, "check")}.`,
      ],
    }),
    notes.items?.length > 0 && card("Notes", { about: "newest first" }, lines(notes.items.map(noteLine))),
    h(
      "div",
      { class: "split" },
      card("Checks", {}, rows(one.checks.map(checkRow))),
      section(
        "About it",
        facts([
          ["Since", when(one.since)],
          ["Opened", `${when(one.opened)}, by ${who(one.opened_by)}`],
          ["Cause", one.cause],
          ...one.attached.map(attachment),
        ]),
        command(`autonomy incident show ${one.id} --format markdown`),
      ),
    ),
    card("Timeline", {}, timeline(page)),
  ];
}

export const incidentRow = ({ id, title: text, opened, closed, cause }) =>
  row({
    id,
    mark: closed ? "done" : "waits",
    href: linkTo(`incident/${id}`),
    text: `Incident ${id}: ${text}`,
    detail: closed && `Closed. ${cause ?? ""}`,
    at: opened,
  });

export async function incidents({ cursor }) {
  const page = await read("/v1/incidents", { cursor, limit: ROWS_MAX });
  return [
    verdict({ text: "Incidents", buttons: button("Open an incident…", () => openIncident({})) }),
    card(
      "Newest first",
      {},
      rows(page.items.map(incidentRow)) || body(soft("None has been opened yet.")),
      next(page),
    ),
  ];
}
