// Flags: the kill switches, and what programs get now in each environment, and why.
import { optional, read } from "./api.js";
import { readAttention, undoButton } from "./conditions.js";
import { readEnvironments, within } from "./environments.js";
import { ROWS_MAX, body, card, filter, filters, link, next, row, rows, soft, verdict } from "./parts.js";
import { isOn, switchRow } from "./switches.js";
import { h } from "./view.js";
import { brief, who } from "./words.js";

const EXTRAS_MS = 1500; // the kill switches wait no longer for them

function cause(flag) {
  if (flag.switch) return ["held by ", link(`switch/${flag.switch}`, `kill switch ${flag.switch}`)];
  if (flag.follows && !flag.has_own_definition) return "as in production";
  if (flag.reason === "STATIC") return `set by ${who(flag.changed_by)}`;
  if (flag.reason === "DISABLED") return "disabled";
  return flag.definition?.targeting ? "its default, unless its targeting says otherwise" : "its default";
}

/**
 * @param {Record<string, any>} flag  in one environment
 * @param {any} [plan]  the summary of its staged change, if that is known
 */
export function because(flag, plan) {
  const staged = plan?.staged?.[flag.environment ? `${flag.key}@${flag.environment}` : flag.key];
  const isNew = staged !== undefined && JSON.stringify(staged) !== JSON.stringify(flag.value);
  return [
    cause(flag),
    flag.staged_by && [
      "; ",
      link(`rollout/${flag.staged_by}`, `a change ${isNew ? `to ${brief(staged)} ` : ""}is under way`),
    ],
  ];
}

const elsewhere = flag =>
  Object.entries(flag.environments ?? {}).map(([name, own]) => [
    "; in ",
    link(`flag/${flag.key}@${name}`, name),
    " it is ",
    h("code", null, brief(own.value)),
    own.staged_by && [", and ", link(`rollout/${own.staged_by}`, "a change is under way")],
  ]);

export const findBlame = (key, attention) =>
  attention?.items?.find(item => item.undo_flag?.split("@")[0] === key);

export const flagRow = (flag, production, plan, blame) =>
  row({
    id: flag.key,
    mark: blame && "harm",
    action: blame && undoButton(blame),
    at: flag.changed_at,
    detail: blame?.suspects ?? flag.description,
    text: [
      link(`flag/${flag.key}`),
      " is ",
      h("code", null, brief(flag.value)),
      flag.environments && within(production),
      h("span", { class: "soft" }, ": ", because(flag, plan), elsewhere(flag)),
    ],
  });

export async function flags({ find, cursor }) {
  const [all, page, attention, environments] = await Promise.all([
    read("/v1/kill-switches", { find, limit: ROWS_MAX }),
    read("/v1/flags", { find, cursor, limit: ROWS_MAX }),
    ...[readAttention(EXTRAS_MS), readEnvironments(EXTRAS_MS)].map(optional),
  ]);
  const running =
    page.items.some(one => one.staged_by) &&
    (await optional(read("/v1/releases", { limit: 128 }, EXTRAS_MS)));
  const flagRows = page.items.map(one =>
    flagRow(
      one,
      environments[0],
      running.items?.find(plan => plan.plan_id === one.staged_by),
      findBlame(one.key, attention),
    ),
  );
  const onFirst = all.items.toSorted((a, b) => isOn(b) - isOn(a)),
    none = kind => body(soft(`No ${kind} has "${find}" in its name.`));
  return [
    verdict({ text: "Flags and kill switches" }),
    filters(filter("find", "Find by name")),
    card(
      "Kill switches",
      { about: all.next_cursor && "There are more: search for them. Now lists all that are on." },
      rows(onFirst.map(one => switchRow(one))) || none("kill switch"),
    ),
    card("What programs get now", {}, rows(flagRows) || none("flag"), next(page)),
  ];
}
