// Times and plurals. Sentences about the state come from the node, which tells the command line the same.
import { now } from "./api.js";

export const number = many => many.toLocaleString("en-US");
export const count = (many, one, others = `${one}s`) => `${number(many)} ${many === 1 ? one : others}`;
export const capital = text => text.charAt(0).toUpperCase() + text.slice(1);
export const PENDING = "The cluster is still working out which hosts a change affects.";

/** "a, b and 3 more" */
export const some = (names, total = names.length) => names.join(", ") + (total > names.length ? ` and ${number(total - names.length)} more` : "");

/** In UTC, as logs have it; with the day unless that is today. */
export function clock(time) {
  const [day, rest] = new Date(time).toISOString().split("T");
  return `${new Date(now()).toISOString().startsWith(day) ? "" : `${day} `}${rest.slice(0, 8)}Z`;
}

export function ago(time) {
  const minutes = Math.floor((now() - new Date(time)) / 60000), hours = Math.floor(minutes / 60);
  if (minutes < 1) return "just now";
  if (hours < 1) return `${minutes} min ago`;
  return hours < 48 ? `${hours} h ago` : `${Math.floor(hours / 24)} days ago`;
}

export const when = time => `${ago(time)}, ${clock(time)}`;
export const who = actor => !actor || actor === "system" ? "the cluster" : actor;
