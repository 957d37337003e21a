// The ways back that several screens offer: rolling back a release, and undoing a flag or a change of
// settings.
import { optional, path, read } from "./api.js";
import { labelsOf } from "./environments.js";
import { button } from "./parts.js";
import { sheet } from "./sheet.js";
import { sentence } from "./stairs.js";
import { count, number } from "./words.js";

const NAME_MS = 1500; // a sheet waits no longer for its environment's name

/** @param {string} id @param {number} [ms] */
export const readPlan = (id, ms) => read(path`/v1/rollouts/${id}`, { nodes: "false" }, ms);
/** @param {string} id @param {string} strategy @param {object} [more] */
export const recover = (id, strategy, more) => ({
  path: path`/v1/rollouts/${id}/recover`,
  draft: `${strategy} ${id}`,
  body: { strategy, ...more },
});

/** @param {string} id @param {string} pace */
async function wayBack(id, pace) {
  const plan = await readPlan(id),
    { nodes = 0, reverted = 0, version, state } = plan.revert ?? {};
  if (
    plan.phase !== "rolled_back" ||
    state === "kept" ||
    (pace === "immediate" && plan.actions.includes("rollback"))
  )
    return null;
  const back =
    `${number(reverted)} of ${count(nodes, "host")} ${reverted === 1 ? "is" : "are"} ` +
    `back${version ? ` on ${version}` : ""}`;
  const moves = nodes > 0 && state !== "no_target",
    isHeld = plan.rank && plan.condition !== "rolling_back";
  return {
    by: plan.last_actor,
    title: moves && !isHeld ? back : sentence(plan),
    value: isHeld ? Math.min(reverted, nodes - 1) : reverted,
    max: moves ? nodes : 0,
  };
}

/** @param {string} id @param {string} why @param {string} pace @param {object} [more] */
export const rollback = (id, why, pace, more) => ({
  ...recover(id, "rollback", { pace, ...more }),
  why,
  exposes: pace === "immediate",
  done: "It is being rolled back",
  follow: () => wayBack(id, pace),
});

/**
 * @param {string} id
 * @param {string} why  the sentence that alarmed, so that there is nothing to type at night
 */
export async function rollBack(id, why) {
  const [plan, cluster] = await Promise.all(
    [readPlan(id, NAME_MS), read("/v1/cluster", {}, NAME_MS)].map(optional),
  );
  const environment = plan.scope ?? (cluster.environments && !plan.error ? "all environments" : undefined);
  sheet({
    ...rollback(id, why, "staged"),
    environment,
    second: { label: "All hosts at once…", deed: { ...rollback(id, why, "immediate"), environment } },
  });
}

/**
 * @param {string} name  a flag's key, and outside production "@" and its environment
 * @param {string} [why]
 */
export async function undoFlag(name, why) {
  const [key, environment] = name.split("@"),
    { environments } = await optional(read("/v1/cluster", {}, NAME_MS));
  // If the label is unknown, the node refuses the guess. No scope at all would mean production.
  const body =
    environments || environment
      ? { scope: { [environments?.label ?? "env"]: environment ?? environments.names[0] } }
      : {};
  const plain = {
    path: path`/v1/flags/${key}/undo`,
    body,
    why,
    environment: environment ?? environments?.names[0],
    done: "The change is undone",
  };
  sheet({
    ...plain,
    instead: {
      code: "needs_override",
      label: "Undo it anyway…",
      deed: { ...plain, body: { ...body, despite_safe_value: true }, exposes: true, guard: key },
    },
  });
}

/** @param {string} key @param {string} why */
export const undoFlagButton = (key, why) =>
  button(`Undo ${key.replace("@", " in ")}…`, () => undoFlag(key, why), "safer");

/** @typedef {{artifact: string, labels: Record<string, string>, revision: number}} SettingsUndo */

/** @param {SettingsUndo} undo @param {string | undefined} why @param {boolean} isAdvised */
export function undoSettingsButton({ artifact, labels, revision }, why, isAdvised) {
  const words = { title: `Undo revision ${revision} of the settings of ${artifact}?`, deed: "Undo it" };
  const deed = {
    path: path`/v1/settings/${artifact}/undo`,
    body: { labels, revision },
    environment: labelsOf(labels),
    why,
    words,
    done: "The earlier settings are on their way",
  };
  return button("Undo the settings…", () => sheet(deed), isAdvised ? "safer" : undefined);
}

/** @param {{id: string}} item */
export const planOf = item => item.id.slice("rollout/".length);
