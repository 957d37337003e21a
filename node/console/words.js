// Times and plurals. Sentences about the state come from the node, which tells the command line the same.
import { now } from "./api.js";

const VALUE_LETTERS_MAX = 80;

export const number = many => many.toLocaleString("en-US");
export const count = (many, one, others = `${one}s`) => `${number(many)} ${many === 1 ? one : others}`;
export const capital = text => text.charAt(0).toUpperCase() + text.slice(1);
export const PENDING = "The cluster is still working out which hosts a change affects.";

/** "a, b and 3 more" */
export const some = (names, total = names.length) =>
  names.join(", ") + (total > names.length ? ` and ${number(total - names.length)} more` : "");

export function brief(value) {
  const text = JSON.stringify(value ?? null);
  return text.length > VALUE_LETTERS_MAX ? `${text.slice(0, VALUE_LETTERS_MAX)}…` : text;
}

export const sum = numbers => numbers.reduce((all, one) => all + one, 0);
export const ms = time => new Date(time).getTime();
export const percent = rate =>
  rate === null ? "not known" : `${Number((rate * 100).toPrecision(rate > 0.99 ? 3 : 2))} %`;

/** Times are in UTC, as in logs, unless this browser was told otherwise. */
export const isLocalTime = () => Boolean(localStorage.localTime);
const stamp = time =>
  new Date(ms(time) - (isLocalTime() ? new Date(time).getTimezoneOffset() * 60000 : 0)).toISOString();
export const date = time => stamp(time).slice(0, 10);

/** With the day, unless that is today. */
export const hour = (time, withSeconds) =>
  `${date(time) === date(now()) ? "" : `${date(time)} `}${stamp(time).slice(11, withSeconds ? 19 : 16)}`;
export const clock = time => hour(time, true) + (isLocalTime() ? "" : "Z");

export function duration(millis) {
  const [size, unit] = [
    [86400000, "days"],
    [3600000, "h"],
    [60000, "min"],
  ].find(([one]) => millis >= 2 * one) ?? [1000, "s"];
  return `${Math.round(millis / size)} ${unit}`;
}

export function ago(time) {
  const minutes = Math.floor((now() - new Date(time)) / 60000),
    hours = Math.floor(minutes / 60);
  if (minutes < 1) return "just now";
  if (hours < 1) return `${minutes} min ago`;
  return hours < 48 ? `${hours} h ago` : `${Math.floor(hours / 24)} days ago`;
}

export const when = time => `${ago(time)}, ${clock(time)}`;
export const who = actor => (!actor || actor === "system" ? "the cluster" : actor);
