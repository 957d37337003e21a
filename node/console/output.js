// A worker's last lines: those that its host has reported, or else those that `autonomy logs` would ask it
// for.
import { ask, may, newId, optional, path, pause, query } from "./api.js";
import { h } from "./view.js";

const LINES_SHOWN = 4;
const FRESH_MS = 10000; // each question ends a host's poll
const FORGET_MS = 30000; // older lines may be of an earlier trouble
const TRIES = 10;
const AGAIN_MS = 300;

/** By artifact and host. @type {Map<string, {askedAt: number, lines?: string, isRefused?: boolean}>} */
const known = new Map();

/** @param {string} target @return {Promise<{lines?: string, isRefused?: boolean}>} */
async function askHost(target) {
  for (let tries = 0; tries < TRIES; tries++) {
    const { items: [answer] = [], error } = await optional(ask("GET", target));
    if (answer?.state !== "no_answer") return { lines: answer?.output, isRefused: error?.status === 403 };
    await pause(AGAIN_MS);
  }
  return {};
}

/**
 * No screen waits for a host: this gives its last answer, and the screen is read again after a new one.
 * @param {string} artifact
 * @param {string} host
 * @param {boolean} [previous]  of the worker before the one that runs
 */
export function lastLines(artifact, host, previous = false) {
  const id = `${artifact} ${host} ${previous}`,
    one = known.get(id) ?? { askedAt: -Infinity };
  known.set(id, one);
  if (performance.now() - one.askedAt > FORGET_MS) delete one.lines;
  if (may("rollout:write") && !one.isRefused && performance.now() - one.askedAt > FRESH_MS) {
    one.askedAt = performance.now();
    askHost(
      path`/v1/artifacts/${artifact}/logs` +
        query({ hosts: host, question: newId(), lines: LINES_SHOWN, previous }),
    ).then(answer => {
      if (answer.lines !== one.lines) dispatchEvent(new Event("news"));
      Object.assign(one, { lines: undefined }, answer);
    });
  }
  return one.lines;
}

/** @param {string | null | undefined} text */
export const outputBox = text =>
  text && h("pre", { class: "output" }, text.trimEnd().split("\n").slice(-LINES_SHOWN).join("\n"));
