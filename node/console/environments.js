// Environments, such as production and staging. A cluster that declares none has one, without a name.
import { read } from "./api.js";

/**
 * @typedef {object} Environment
 * @property {string} name
 * @property {string} suffix  follows a flag's key or an artifact's name: "@staging"; "" for production
 * @property {string} labels  for a query: "env=staging"
 * @property {Record<string, string>} [scope]  the same for a body
 */

/** Production first. @param {number} [ms] @return {Promise<Environment[]>} */
export async function readEnvironments(ms) {
  const { environments } = await read("/v1/cluster", {}, ms);
  if (!environments) return [{ name: "", suffix: "", labels: "" }];
  const { label, names } = environments;
  return names.map((/** @type {string} */ name, /** @type {number} */ place) => ({
    name,
    suffix: place > 0 ? `@${name}` : "",
    labels: `${label}=${name}`,
    scope: { [label]: name },
  }));
}

/** " in staging", or "" for one without a name. @param {{name?: string}} [environment] */
export const within = environment => (environment?.name ? ` in ${environment.name}` : "");

/** "env=prod,site=ams" as a body has it. @param {string} [labels] */
export const scopeOf = labels =>
  labels ? Object.fromEntries(labels.split(",").map(pair => pair.split("="))) : undefined;

/** The reverse. @param {Record<string, string>} scope */
export const labelsOf = scope =>
  Object.entries(scope)
    .map(pair => pair.join("="))
    .join(",");
