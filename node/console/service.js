// A service's present health, as `autonomy status ARTIFACT` tells it: who serves, the signals, sick hosts, and what to do next.
import { optional, path, read } from "./api.js";
import { meter } from "./chart.js";
import { body, button, card, column, line, lines, link, linkTo, names, row, rows, soft } from "./parts.js";
import { rollBack, undoFlagButton } from "./remedies.js";
import { isBad, signalText } from "./signals.js";
import { turnOn } from "./switches.js";
import { h } from "./view.js";
import { capital, count, number } from "./words.js";

/**
 * @typedef {{host_id: string, state: string, reason: string, version?: string, output?: string}} SickHost
 * @typedef {{version: string, plan_id?: string, hosts: number, serving: number, failing?: number, signals: import("./signals.js").Signal[], unmeasured?: string}} Version
 * @typedef {{artifact: string, scope?: string, environments?: Service[], health: string, text: string, doubt?: string, sick: SickHost[], versions: Version[], changes: {at: string, text: string}[],
 *   release?: {plan_id: string, rank?: string} | null, suspect?: {text: string}, shared_cause?: boolean, output_hidden?: boolean, next?: {action: string, target: string} | null}} Service
 */

const SERVICES_MAX = 8; // on one screen: each costs the node a walk through the fleet
const ANSWER_MS = 3000; // the buttons wait no longer
const OUTPUT_LINES = 4;
/** @type {Record<string, string>} */
const MARKS = { down: "harm", degraded: "harm", unknown: "unknown", healthy: "done", absent: "later" }; // the worst first

/** @param {string} artifact @param {string} [host] @return {Promise<Service>} */
export async function readService(artifact, host) {
  const answer = await optional(read(path`/v1/services/${artifact}`, { host }, ANSWER_MS)), { error } = answer;
  return error ? { artifact, health: error.status === 404 ? "absent" : "unknown", text: "has no known health", doubt: error.message, sick: [], versions: [], changes: [] } : answer;
}

/** Production first. Without environments, the service itself. @param {Service} service */
export const environmentsOf = service => service.environments?.length ? service.environments : [service];

/** Those that need attention, and then the first by name. Sorted with the worst first. @param {{items: {artifact?: string}[]}} attention */
export async function readServices(attention) {
  const page = await optional(read("/v1/artifacts", { limit: SERVICES_MAX }, ANSWER_MS)), rank = (/** @type {Service} */ service) => Object.keys(MARKS).indexOf(service.health);
  const all = [...new Set([...attention.items, ...page.items ?? []].map(item => item.artifact).filter(Boolean))];
  const items = await Promise.all(all.slice(0, SERVICES_MAX).map(name => readService(name)));
  return { items: items.flatMap(environmentsOf).filter(service => service.health !== "absent").sort((a, b) => rank(a) - rank(b)), isCut: Boolean(page.error || page.next_cursor) || all.length > SERVICES_MAX };
}

/** @param {Service} service */
export const serviceMark = service => MARKS[service.health];
/** @param {Service} service */
export const serviceSentence = ({ artifact, scope, text }) => `${artifact}${scope ? ` for ${scope}` : ""} ${text}`;
/** @param {Service} service */
export const failingHosts = service => service.sick.filter(host => host.state !== "silent");
/** @param {Version} version */
const hasExceeded = version => version.signals.some(signal => signal.verdict === "exceeded");

/** Does the node blame this version's signals, hosts or release? @param {Version} one @param {Service} service */
const versionFails = (one, service) => hasExceeded(one) || failingHosts(service).some(host => host.version === one.version)
  || (service.release?.rank === "harm" && service.release.plan_id === one.plan_id);
/** A host can fail before its plan's next check. @param {{plan_id: string, rank?: string}} plan @param {Service[]} services */
export const planFails = (plan, services) =>
  plan.rank === "harm" || services.some(service => service.versions.some(one => one.plan_id === plan.plan_id && versionFails(one, service)));

/** Do its workers show the trouble? If only a release does, that release's sentence says more. @param {Service} service */
export const isSick = service => serviceMark(service) === "harm" && (failingHosts(service).length > 0 || service.versions.some(hasExceeded));

/** @param {Service} service */
export const serviceCause = ({ suspect, shared_cause: isShared, doubt }) =>
  [suspect?.text, isShared && "No change is suspected, because hosts without it fail too.", doubt].filter(Boolean).join(" ");

/** The node's advice, if that is a change. @param {Service} service */
export function remedy(service) {
  const { action, target = "" } = service.next ?? {}, why = serviceSentence(service);
  if (action === "kill_switch") return button(`Turn on kill switch ${target}…`, () => turnOn(target, why), "safer");
  if (action === "undo_flag") return undoFlagButton(target, why);
  return action === "undo_release" && button("Roll back…", () => rollBack(target, why), "safer");
}

/** @param {Version} one @param {Service} service */
function versionRow(one, service) {
  const { version, plan_id: id, hosts, signals, unmeasured } = one, serving = one.serving - (one.failing ?? 0);
  const shown = signals.filter((signal, i) => signal.value != null && (i === 0 || signal.value > 0 || isBad(signal)));
  const fails = versionFails(one, service);
  return row({ id: version, mark: fails ? "harm" : serving < hosts || service.doubt ? "unknown" : "done",
    text: [id ? link(`rollout/${id}`, `Version ${version}`) : `Version ${version}`, ` serves on ${number(serving)} of ${count(hosts, "host")}`],
    more: [meter([[serving, fails ? "f-harm" : "f-new"]], hosts), serving > 0 && unmeasured && h("small", null, `Errors aren't measured: ${unmeasured}`),
      shown.map(signal => h("small", { class: isBad(signal) && "harm" }, signalText(signal)))] });
}

/** Hosts with the same reason share a row, with the output of the first. @param {SickHost[]} sick */
export function sickRows(sick) {
  return rows([...new Set(sick.map(host => host.reason))].map(reason => {
    const hosts = sick.filter(host => host.reason === reason), output = hosts.find(host => host.output)?.output;
    return row({ id: hosts[0].host_id, mark: hosts[0].state === "silent" ? "unknown" : "harm", text: names("host", hosts.map(host => host.host_id)), detail: capital(reason),
      more: output && h("pre", { class: "output" }, output.trimEnd().split("\n").slice(-OUTPUT_LINES).join("\n")) });
  }));
}

/** @param {Service} service */
export function evidence(service) {
  const { versions, sick, changes } = service;
  return h("div", { class: "also", "data-id": "evidence" }, versions.length > 0 && column("Serving now", rows(versions.map(one => versionRow(one, service)))),
    sick.length > 0 && column("The worst hosts", sickRows(sick), service.output_hidden && body(soft("Their output needs the right to release this artifact."))),
    changes.length > 0 && column("What changed", lines(changes.map(({ at, text }, id) => line({ id, at, text })))));
}

/** @param {Service} service */
export const serviceRow = service =>
  row({ id: [service.artifact, service.scope].filter(Boolean).join(" "), mark: serviceMark(service), href: linkTo(`artifact/${service.artifact}`), text: serviceSentence(service), detail: serviceCause(service), action: remedy(service) });

/** For the screens to which alerts lead. @param {Service} service @param {boolean} offer  false: the screen has that button already */
export const sickCard = (service, offer = true) => isSick(service) &&
  card(`${service.artifact} now`, { kind: "lead alarm" }, rows([serviceRow(offer ? service : { ...service, next: null })]), evidence(service));

/** Side by side. @param {Service} service */
export const environmentCards = service => h("div", { class: "environments", "data-id": "environments" },
  environmentsOf(service).map(one => card(one.scope ?? "", { kind: serviceMark(one) === "harm" ? "alarm" : "" }, rows([serviceRow(one)]), evidence(one))));
