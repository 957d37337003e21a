// A service's settings, and the changes of settings and restarts that bring workers up again.
import { now, optional, path, read } from "./api.js";
import { lastLines, outputBox } from "./output.js";
import {
  ROWS_MAX,
  actions,
  body,
  button,
  card,
  command,
  commands,
  facts,
  line,
  lines,
  link,
  linkTo,
  row,
  rows,
  unread,
} from "./parts.js";
import { undoSettingsButton } from "./remedies.js";
import { sheet } from "./sheet.js";
import { sentence } from "./stairs.js";
import { h } from "./view.js";
import { capital, ms, who } from "./words.js";

/**
 * @typedef {{host_id: string, detail?: string | null, output?: string}} ChangedHost
 * @typedef {object} Change  as GET /v1/restarts/{artifact} answers
 * @property {string} artifact
 * @property {string} restart_id
 * @property {string} phase
 * @property {string} subject
 * @property {string} text
 * @property {string} detail
 * @property {string} reason
 * @property {string} started_by
 * @property {string} updated_at
 * @property {boolean} [isLatest]  no release or restart has replaced its hosts' workers since
 * @property {string} [settings]
 * @property {string} [follows]
 * @property {boolean} can_resume
 * @property {string[]} [remedies]
 * @property {ChangedHost[]} failed_hosts
 * @property {ChangedHost[]} current_hosts
 * @property {import("./remedies.js").SettingsUndo} [undo_settings]
 *
 * @typedef {{revision: number, outcome: string, made_at: string, made_by: string, reason: string, changes:
 *   string}} Revision
 * @typedef {{name: string, value: string | null, secret: boolean}} Setting
 * @typedef {{scope: string, restart_id?: string, is_unfinished: boolean, revision: number,
 *   values: Setting[], history: Revision[]}} Scope
 */

const ANSWER_MS = 3000; // the buttons wait no longer
const RECENT_MS = 6 * 3600000; // so long a failure is news
const CHANGES_MAX = 4;
const SCOPES_MAX = 8; // whose last changes are read, for each artifact
const REVISIONS_SHOWN = 5;

/**
 * @param {string} artifact
 * @param {{restart_id?: string, scope?: string}} which
 * @return {Promise<Change | undefined>}
 */
export async function readChange(artifact, which) {
  const change = await optional(read(path`/v1/restarts/${artifact}`, which, ANSWER_MS));
  if (change.error) return undefined;
  const [failed] = change.failed_hosts;
  return { ...change, isLatest: failed && !failed.output && (await isLastTouch(change)) };
}

/** @param {Change} change */
async function isLastTouch({ artifact, restart_id: id, updated_at: at }) {
  const [releases, newest] = await Promise.all(
    [
      read("/v1/releases", { artifact, limit: 1 }, ANSWER_MS),
      read(path`/v1/restarts/${artifact}`, {}, ANSWER_MS),
    ].map(optional),
  );
  const [release] = releases.items ?? [];
  return (
    !releases.error &&
    !(release && ms(release.ended_at ?? release.start_at) > ms(at)) &&
    (newest.restart_id === id || newest.follows === id || ms(newest.started_at) < ms(at))
  );
}

/** @param {string} artifact @return {Promise<{error?: Error, scopes?: Scope[]}>} */
const readScopes = artifact => optional(read(path`/v1/settings/${artifact}`, {}, ANSWER_MS));
/** @param {Change[]} changes */
const distinct = changes => [...new Map(changes.map(one => [one.restart_id, one])).values()];

/** The return after a rollback comes with the change that has failed.
 * @param {string} artifact @param {{restart_id?: string, scope?: string}} which */
async function readStory(artifact, which) {
  const change = await readChange(artifact, which);
  const cause = change?.follows && (await readChange(artifact, { restart_id: change.follows }));
  return [...(cause ? [cause] : []), ...(change ? [change] : [])];
}

/** For Now: those that run, or were rolled back lately. One that has stopped is a condition. */
export async function readRecentChanges() {
  const page = await optional(read("/v1/restarts", { limit: ROWS_MAX }, ANSWER_MS));
  const isNews = (/** @type {Change} */ one) =>
    one.phase === "running" ||
    ((one.settings === "rolled_back" || (one.settings === "undo" && one.started_by === "system")) &&
      now() - ms(one.updated_at) < RECENT_MS);
  /** @type {Change[]} */
  const recent = (page.items ?? []).filter(
    (/** @type {Change} */ one) => one.phase !== "completed" || now() - ms(one.updated_at) < RECENT_MS,
  );
  recent.sort((a, b) => Number(isNews(b)) - Number(isNews(a)) || ms(b.updated_at) - ms(a.updated_at));
  // The list has one for each environment, but each scope within that has its own.
  const artifacts = [...new Set(recent.map(one => one.artifact))].slice(0, CHANGES_MAX);
  const stories = await Promise.all(
    artifacts.map(async artifact => {
      const { scopes = [] } = await readScopes(artifact);
      const ids = [
        ...recent.filter(one => one.artifact === artifact && isNews(one)),
        ...scopes.filter(one => one.is_unfinished || one.history[0]?.outcome === "rolled_back"),
      ].flatMap(one => one.restart_id ?? []);
      return Promise.all(
        [...new Set(ids)].slice(0, SCOPES_MAX).map(id => readStory(artifact, { restart_id: id })),
      );
    }),
  );
  return {
    error: page.error,
    items: distinct(
      stories
        .flat()
        .filter(story => story.some(isNews))
        .flat(),
    ),
  };
}

/** A host's detail ends with its output. @param {ChangedHost} host */
const hostLine = ({ host_id: name, detail, output }) => [
  h("small", null, link(`host/${name}`), detail && `: ${detail.split(/;? last lines:/)[0]}`),
  outputBox(output),
];

/**
 * With the output of the first. One that has failed only its requests has reported none, and runs another
 * worker by now.
 * @param {Change} change
 */
export function failedHosts({ artifact, updated_at: at, isLatest, failed_hosts: [first, ...others] }) {
  if (!first) return null;
  const asked = isLatest && now() - ms(at) < RECENT_MS && lastLines(artifact, first.host_id, true);
  return [
    hostLine(first),
    asked && [h("small", null, "The last lines of its previous worker:"), outputBox(asked)],
    others.map(host => hostLine({ ...host, output: undefined })),
  ];
}

/** @param {Change} change */
function markOf({ phase, settings }) {
  if (settings === "rolled_back") return "back";
  return phase === "running" ? "going" : phase === "completed" ? "done" : "waits";
}

/** @param {Change} change @param {"stop" | "resume"} verb */
function continueButton({ artifact, restart_id: id, subject, detail }, verb) {
  const words =
    verb === "stop"
      ? { text: "No further host begins it." }
      : { text: `${detail} The next host restarts its worker.` };
  const deed = {
    path: path`/v1/restarts/${artifact}/${verb}`,
    body: { restart_id: id },
    exposes: verb === "resume",
    done: `${subject} ${verb === "stop" ? "is stopped" : "continues"}`,
    words: { ...words, title: `${capital(verb)} t${subject.slice(1)}?`, deed: `${capital(verb)} it` },
  };
  return button(`${capital(verb)}…`, () => sheet(deed), deed.exposes ? "exposes" : undefined);
}

/** @param {Change} change @param {boolean} isOwnPage  a list offers only what makes things safer */
function changeRow(change, isOwnPage) {
  const { artifact, phase, undo_settings: undo } = change,
    runs = phase === "running";
  return row({
    id: change.restart_id,
    mark: markOf(change),
    href: !isOwnPage && linkTo(`artifact/${artifact}`),
    text: sentence(change),
    at: change.updated_at,
    detail: [
      change.failed_hosts.length === 0 && `${change.detail} `,
      `By ${who(change.started_by)}: ${change.reason}`,
    ],
    more: [
      failedHosts(change),
      runs && change.current_hosts.map(hostLine),
      commands(change.remedies),
      actions(
        undo && undoSettingsButton(undo, undefined, false),
        runs && (isOwnPage || change.settings !== "undo") && continueButton(change, "stop"),
        isOwnPage && change.can_resume && continueButton(change, "resume"),
      ),
    ],
  });
}

/** @param {{error?: Error, items: Change[]}} changes */
export const changesCard = ({ error, items }) =>
  (error || items.length > 0) &&
  card(
    "Changes of settings, and restarts",
    {},
    error ? body(unread(error)) : rows(items.map(one => changeRow(one, false))),
  );

/** @param {Scope} scope @param {string} artifact */
function scopeCard({ scope, revision, values, history }, artifact) {
  const shown = (/** @type {Setting} */ { value, secret }) =>
    secret ? h("span", { class: "soft" }, "a secret") : h("code", null, value || '""');
  const step = (/** @type {Revision} */ one) =>
    line({
      id: one.revision,
      at: one.made_at,
      actor: one.made_by,
      note: `: ${one.reason}`,
      text: [
        `Revision ${one.revision} ${one.changes}: `,
        h("b", { class: one.outcome === "rolled_back" && "harm" }, one.outcome.replace("_", " ")),
      ],
    });
  return card(
    `Settings${scope && ` for ${scope}`}`,
    { about: revision > 0 ? `Revision ${revision} is the last that has completed.` : "None has completed." },
    body(
      values.length > 0 && facts(values.map(one => [one.name, shown(one)])),
      command(`autonomy settings show ${artifact}${scope && ` --labels ${scope}`}`),
    ),
    lines(history.slice(0, REVISIONS_SHOWN).map(step)),
  );
}

/**
 * For an artifact's page.
 * @param {string} artifact
 * @param {(string | undefined)[]} environments  the labels of each
 */
export async function settingsCards(artifact, environments) {
  const asked = environments.map(scope => readStory(artifact, { scope }));
  const { error, scopes = [] } = await readScopes(artifact);
  const ids = [...scopes]
    .sort((a, b) => Number(b.is_unfinished) - Number(a.is_unfinished))
    .flatMap(one => one.restart_id ?? []);
  asked.push(...ids.slice(0, SCOPES_MAX).map(id => readStory(artifact, { restart_id: id })));
  const changes = distinct((await Promise.all(asked)).flat());
  return [
    changes.length > 0 &&
      card("Its last changes of settings, and restarts", {}, rows(changes.map(one => changeRow(one, true)))),
    error
      ? card("Settings", {}, body(unread(error)))
      : scopes.length > 0 &&
        h(
          "div",
          { class: "environments", "data-id": "settings" },
          scopes.map((/** @type {Scope} */ one) => scopeCard(one, artifact)),
        ),
  ];
}
