// A service's present health, as `autonomy status ARTIFACT` tells it: who serves, the signals, sick hosts,
// and what to do next.
import { optional, path, read } from "./api.js";
import { meter } from "./chart.js";
import { scopeOf } from "./environments.js";
import { lastLines, outputBox } from "./output.js";
import {
  body,
  button,
  card,
  column,
  commands,
  line,
  lines,
  link,
  linkTo,
  names,
  row,
  rows,
  soft,
} from "./parts.js";
import { rollBack, undoFlagButton, undoSettingsButton } from "./remedies.js";
import { sheet } from "./sheet.js";
import { isBad, signalText } from "./signals.js";
import { turnOn } from "./switches.js";
import { h } from "./view.js";
import { capital, count, number } from "./words.js";

/**
 * @typedef {{host_id: string, state: string, reason: string, version?: string, output?: string}} SickHost
 * @typedef {{version: string, plan_id?: string, hosts: number, serving: number, failing?: number,
 *   signals: import("./signals.js").Signal[], unmeasured?: string}} Version
 *
 * @typedef {object} Service
 * @property {string} artifact
 * @property {string} [scope]
 * @property {Service[]} [environments]
 * @property {string} health
 * @property {string} text
 * @property {string} [doubt]
 * @property {SickHost[]} sick
 * @property {Version[]} versions
 * @property {{at: string, text: string}[]} changes
 * @property {{plan_id: string, rank?: string} | null} [release]
 * @property {{text: string}} [suspect]
 * @property {boolean} [shared_cause]
 * @property {boolean} [output_hidden]
 * @property {{action: string, target: string, purpose: string, command: string} | null} [next]
 * @property {string[]} [remedies]
 * @property {import("./remedies.js").SettingsUndo} [undo_settings]
 * @property {string} [way_back]
 * @property {boolean} [isLesser]  it is an environment other than production
 * @property {(string | undefined)[]} [elsewhere]  the releases that other environments run
 */

const SERVICES_MAX = 8; // on one screen: each costs the node a walk through the fleet
const ANSWER_MS = 3000; // the buttons wait no longer
/** @type {Record<string, string>} */
// The worst first.
const MARKS = { down: "harm", degraded: "harm", unknown: "unknown", healthy: "done", absent: "later" };

/** @param {string} artifact @param {{host?: string, labels?: string}} [which] @return {Promise<Service>} */
export async function readService(artifact, which = {}) {
  const answer = await optional(read(path`/v1/services/${artifact}`, which, ANSWER_MS)),
    { error } = answer;
  return error
    ? {
        artifact,
        health: error.status === 404 ? "absent" : "unknown",
        text: "has no known health",
        doubt: error.message,
        sick: [],
        versions: [],
        changes: [],
      }
    : answer;
}

/** Production first. Without environments, the service itself. @param {Service} service */
export const environmentsOf = service =>
  service.environments?.length
    ? service.environments.map((one, place, all) => ({
        ...one,
        isLesser: place > 0,
        elsewhere: all.flatMap(other =>
          other === one ? [] : other.versions.map(version => version.plan_id),
        ),
      }))
    : [service];

/**
 * Those that need attention, and then the first by name. The worst come first, and harm in production
 * comes before all else.
 * @param {{items: {artifact?: string}[]}} attention
 */
export async function readServices(attention) {
  const page = await optional(read("/v1/artifacts", { limit: SERVICES_MAX }, ANSWER_MS)),
    healths = Object.keys(MARKS);
  const rank = (/** @type {Service} */ { health, isLesser }) =>
    healths.indexOf(health) - (MARKS[health] === "harm" && !isLesser ? healths.length : 0);
  const all = [
    ...new Set([...attention.items, ...(page.items ?? [])].map(item => item.artifact).filter(Boolean)),
  ];
  const items = await Promise.all(all.slice(0, SERVICES_MAX).map(name => readService(name)));
  return {
    items: items
      .flatMap(environmentsOf)
      .filter(service => service.health !== "absent")
      .sort((a, b) => rank(a) - rank(b)),
    isCut: Boolean(page.error || page.next_cursor) || all.length > SERVICES_MAX,
  };
}

/** @param {Service} service */
export const serviceMark = service => MARKS[service.health];
/** @param {Service} service */
export const serviceSentence = ({ artifact, scope, text }) =>
  `${artifact}${scope ? ` for ${scope}` : ""} ${text}`;
/** @param {Service} service */
export const failingHosts = service => service.sick.filter(host => host.state !== "silent");
/** @param {Version} version */
const hasExceeded = version => version.signals.some(signal => signal.verdict === "exceeded");

/**
 * Does the node blame this version's signals, hosts or release?
 * @param {Version} one
 * @param {Service} service
 */
const versionFails = (one, service) =>
  hasExceeded(one) ||
  failingHosts(service).some(host => host.version === one.version) ||
  (service.release?.rank === "harm" && service.release.plan_id === one.plan_id);
/**
 * A host can fail before its plan's next check.
 * @param {{plan_id: string, rank?: string}} plan
 * @param {Service[]} services
 */
export const planFails = (plan, services) =>
  plan.rank === "harm" ||
  services.some(service =>
    service.versions.some(one => one.plan_id === plan.plan_id && versionFails(one, service)),
  );

/**
 * Do its workers show the trouble? If only a release does, that release's sentence says more.
 * @param {Service} service
 */
export const isSick = service =>
  serviceMark(service) === "harm" && (failingHosts(service).length > 0 || service.versions.some(hasExceeded));

/** @param {Service} service */
export const serviceCause = ({ suspect, shared_cause: isShared, doubt }) =>
  [suspect?.text, isShared && "No change is suspected, because hosts without it fail too.", doubt]
    .filter(Boolean)
    .join(" ");

/**
 * One release may be in several environments, and goes back in all.
 * @param {Service} service @param {string} id
 */
const extent = ({ elsewhere }, id) => (elsewhere?.includes(id) ? " in all environments" : "");

/** The node's advice, if that is a change. @param {Service} service */
export function remedy(service) {
  const { action, target = "" } = service.next ?? {},
    why = serviceSentence(service);
  if (action === "kill_switch")
    return button(`Turn on kill switch ${target}…`, () => turnOn(target, why), "safer");
  if (action === "undo_flag") return undoFlagButton(target, why);
  if (service.undo_settings) return undoSettingsButton(service.undo_settings, why, true);
  if (action === "stop_restart") return button("Stop the restart…", () => stopRestart(service, why), "safer");
  const where = extent(service, target),
    kind = where && service.isLesser ? undefined : "safer";
  return action === "undo_release" && button(`Roll back${where}…`, () => rollBack(target, why), kind);
}

/**
 * A service has one button. So its conditions have none if it advises a change, or if no change is to blame.
 * @param {Service} service
 * @param {import("./conditions.js").Condition} item
 */
export function speaksFor(service, item) {
  const plans = [service.release, ...service.versions].map(one => `rollout/${one?.plan_id}`);
  const isElsewhere = service.scope && item.id.startsWith("rollout/") && !plans.includes(item.id);
  return item.artifact === service.artifact && !isElsewhere && (service.shared_cause || remedy(service));
}

/** @param {Service} service @param {string} why */
const stopRestart = ({ artifact, scope }, why) =>
  sheet({
    path: path`/v1/restarts/${artifact}/stop`,
    body: { scope: scopeOf(scope) },
    environment: scope,
    why,
    words: { title: `Stop the restart of ${artifact}?`, text: "No further host begins it.", deed: "Stop it" },
    done: "The restart is stopped",
  });

/** A person may know of harm that no signal shows. @param {Service} service */
function wayBack(service) {
  const { artifact, versions, way_back: id } = service,
    { version } = versions.find(one => one.plan_id === id) ?? {};
  return (
    id &&
    button(`Roll back ${version}${extent(service, id)}…`, () =>
      rollBack(id, `${artifact} ${version} is taken back`),
    )
  );
}

/** The commands that `autonomy status ARTIFACT` advises. @param {Service} service */
const advised = ({ next, remedies = [] }) =>
  commands([...(next ? [`${next.purpose}: ${next.command}`] : []), ...remedies]);

/** @param {Version} one @param {Service} service */
function versionRow(one, service) {
  const { version, plan_id: id, hosts, signals, unmeasured } = one,
    serving = one.serving - (one.failing ?? 0);
  const shown = signals.filter(
    (signal, i) => signal.value != null && (i === 0 || signal.value > 0 || isBad(signal)),
  );
  const fails = versionFails(one, service);
  return row({
    id: version,
    mark: fails ? "harm" : serving < hosts || service.doubt ? "unknown" : "done",
    text: [
      id ? link(`rollout/${id}`, `Version ${version}`) : `Version ${version}`,
      ` serves on ${number(serving)} of ${count(hosts, "host")}`,
    ],
    more: [
      meter([[serving, fails ? "f-harm" : "f-new"]], hosts),
      serving > 0 && unmeasured && h("small", null, `Errors aren't measured: ${unmeasured}`),
      shown.map(signal => h("small", { class: isBad(signal) && "harm" }, signalText(signal))),
    ],
  });
}

/**
 * Hosts with the same reason share a row, with the output of the first. A host reports none while its probe
 * passes.
 * @param {SickHost[]} sick @param {Service} service
 */
export function sickRows(sick, service) {
  return rows(
    [...new Set(sick.map(host => host.reason))].map((reason, place) => {
      const hosts = sick.filter(host => host.reason === reason),
        [{ host_id: first, state }] = hosts;
      const mayAsk = place === 0 && state !== "silent" && !service.output_hidden;
      const output =
        hosts.find(host => host.output)?.output ?? (mayAsk ? lastLines(service.artifact, first) : null);
      return row({
        id: first,
        mark: state === "silent" ? "unknown" : "harm",
        text: names(
          "host",
          hosts.map(host => host.host_id),
        ),
        detail: capital(reason),
        more: outputBox(output),
      });
    }),
  );
}

/** @param {Service} service */
export function evidence(service) {
  const { versions, sick, changes } = service,
    advice = advised(service);
  return [
    h(
      "div",
      { class: "also", "data-id": "evidence" },
      versions.length > 0 && column("Serving now", rows(versions.map(one => versionRow(one, service)))),
      sick.length > 0 &&
        column(
          "The worst hosts",
          sickRows(sick, service),
          service.output_hidden && body(soft("Their output needs the right to release this artifact.")),
        ),
      changes.length > 0 &&
        column("What changed", lines(changes.map(({ at, text }, id) => line({ id, at, text })))),
    ),
    advice.length > 0 && h("div", { class: "foot", "data-id": "advice" }, advice),
  ];
}

/** @param {Service} service @param {Record<string, any>} [parts]  of the row, in place of the usual ones */
const plainRow = (service, parts) =>
  row({
    id: [service.artifact, service.scope].filter(Boolean).join(" "),
    mark: serviceMark(service),
    href: linkTo(`artifact/${service.artifact}`),
    text: serviceSentence(service),
    detail: serviceCause(service),
    action: remedy(service) || (serviceMark(service) !== "harm" && wayBack(service)),
    ...parts,
  });

/** For a list, which has no room for the evidence. @param {Service} service */
export function serviceRow(service) {
  const { versions } = service;
  const runs = versions.map(({ version, hosts, plan_id: id }, i) => [
    i > 0 ? ", and " : "Version ",
    id ? link(`rollout/${id}`, version) : version,
    versions.length > 1 && ` on ${count(hosts, "host")}`,
  ]);
  return plainRow(service, {
    more: [
      versions.length > 0 && h("small", null, runs),
      serviceMark(service) === "harm" && advised(service),
    ],
  });
}

/**
 * For the screens to which alerts lead.
 * @param {Service} service
 * @param {boolean} offer  false: the screen has that button already
 */
export const sickCard = (service, offer = true) =>
  isSick(service) &&
  card(
    `${service.artifact}${service.scope ? ` for ${service.scope}` : ""} now`,
    { kind: "lead alarm" },
    rows([plainRow(service, offer ? {} : { action: null })]),
    evidence(service),
  );

/** Side by side. @param {Service} service */
export const environmentCards = service =>
  h(
    "div",
    { class: "environments", "data-id": "environments" },
    environmentsOf(service).map(one =>
      card(
        one.scope ?? "",
        { kind: serviceMark(one) === "harm" ? "alarm" : "" },
        rows([plainRow(one, { action: remedy(one) || wayBack(one) })]),
        evidence(one),
      ),
    ),
  );
