// What several screens are made of.
import { query } from "./api.js";
import { h } from "./view.js";
import { capital, when, who } from "./words.js";

export const ROWS_MAX = 200; // of a list; the node searches for the rest
const SEARCH_FROM = 20;

/** Where the page is: "#/release/web-2?find=x" is {screen: "release", id: "web-2", values: {find: "x"}}. */
export function place() {
  const [, screen, id = "", search] = /^#?\/?([^/?]*)(?:\/([^?]*))?(?:\?(.*))?$/.exec(location.hash);
  return { screen, id: decodeURIComponent(id), values: Object.fromEntries(new URLSearchParams(search)) };
}

const here = values => (location.hash.split("?")[0] || "#/") + query({ ...place().values, ...values });

/** The screen for "rollout/web-2", "switch/checkout" and the like. */
export function linkTo(subject) {
  const [kind, ...rest] = subject.split("/"), id = encodeURIComponent(rest.join("/"));
  const screens = { rollout: `release/${id}`, plan: `release/${id}`, switch: `switch/${id}`, incident: `incident/${id}`,
    flag: `switches?find=${id}`, host: `machines?find=${id}` };
  return `#/${screens[kind] ?? "machines"}`;
}

export const title = (text, rank) => h("h1", { class: rank, tabindex: -1 }, text);
export const section = (name, ...children) => h("section", { "data-id": name }, h("h2", null, name), children);
export const soft = (...text) => h("p", { class: "soft" }, text);
export const time = at => at && h("time", { datetime: at }, when(at));
export const button = (text, click, kind) => h("button", { type: "button", class: kind, on: { click } }, text);
export const actions = (...buttons) => h("div", { class: "actions", "data-id": "actions" }, buttons);
export const unread = error => soft(`Not known: ${error.message}`);
export const rows = items => items.length > 0 && h("ul", { class: "rows", "data-id": "rows" }, items);

/** A card. `more` stands below its text, `action` beside it. */
export function row({ id, rank, mark, href, text, detail, more, at, action }) {
  return h("li", { "data-id": id, class: rank },
    mark && h("span", { class: "mark" }, mark),
    h("div", { class: "what" }, h("strong", null, href ? h("a", { href }, text) : text), detail && soft(detail), more),
    time(at), action);
}

/** One line of what has happened. */
export const line = ({ id, kind, text, actor, at, more }) =>
  h("li", { "data-id": id, class: kind }, h("p", null, text), h("small", null, actor !== undefined && `${who(actor)}, `, time(at)), more);
export const lines = items => h("ol", { class: "lines", "data-id": "lines" }, items);

export const facts = pairs => h("dl", null, pairs.filter(([, value]) => value).map(([name, value]) => [h("dt", null, name), h("dd", null, value)]));

export function command(text) {
  function copy({ target }) {
    getSelection().selectAllChildren(target.previousSibling); // without HTTPS there is no clipboard
    navigator.clipboard?.writeText(text).catch(() => { /* it is selected */ });
  }
  return h("p", { class: "command" }, h("code", null, text), button("Copy", copy, "small"));
}

/** A field whose value is part of the address, so that it outlives a reload and can be sent to others. */
export function filter(name, label, choices) {
  const value = place().values[name] ?? "";
  const on = { input: ({ target }) => location.replace(here({ [name]: target.value.trim(), cursor: "" })) };
  return h("label", { "data-id": name }, label, choices
    ? h("select", { name, on }, ["", ...choices].map(choice => h("option", { value: choice, selected: choice === value }, capital(choice || "all"))))
    : h("input", { name, type: "search", value, autocapitalize: "none", on }));
}

/** A search, where there is enough to get lost in. It stays while somebody types in it. */
export const search = (label, many) =>
  (many >= SEARCH_FROM || place().values.find || document.activeElement.name === "find") && filter("find", label);

export const next = (page, text = "Next page") =>
  page.next_cursor && h("a", { class: "more", "data-id": "next", href: here({ cursor: page.next_cursor }) }, text);
