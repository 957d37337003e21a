// What several screens are made of.
import { query } from "./api.js";
import { h, svg } from "./view.js";
import { capital, clock, number, when, who } from "./words.js";

export const ROWS_MAX = 200; // of a list; the node searches for the rest

/** Where the page is: "#/release/web-2?find=x" is {screen: "release", id: "web-2", values: {find: "x"}}. */
export function place() {
  const [, screen, id = "", search] = /^#?\/?([^/?]*)(?:\/([^?]*))?(?:\?(.*))?$/.exec(location.hash);
  return { screen, id: decodeURIComponent(id), values: Object.fromEntries(new URLSearchParams(search)) };
}

const here = values => (location.hash.split("?")[0] || "#/") + query({ ...place().values, ...values });

const OF_ARTIFACT = ["artifact", "restart", "settings", "secrets", "exposed", "split", "plain"];

/** The screen for "rollout/web-2", "switch/checkout" and the like. */
export function linkTo(subject) {
  const [kind, ...rest] = subject.split("/"),
    id = encodeURIComponent(rest.join("/"));
  if (OF_ARTIFACT.includes(kind)) return `#/artifact/${encodeURIComponent(rest[0].split("@")[0])}`;
  const screens = {
    rollout: `release/${id}`,
    plan: `release/${id}`,
    hosts: id === "silent" ? "hosts?state=silent" : "hosts",
    person: `record?actor=${id}`,
  };
  if (["switch", "incident", "flag", "host"].includes(kind)) return `#/${kind}/${id}`;
  return `#/${screens[kind] ?? "cluster"}`;
}

export const link = (subject, text = subject.slice(subject.indexOf("/") + 1)) =>
  h("a", { href: linkTo(subject) }, text);
export const person = actor => (who(actor) === actor ? link(`person/${actor}`) : who(actor));

/** "a, b and 3 more", as links */
export const names = (kind, all, total = all.length) => [
  all.map((name, i) => [i > 0 && ", ", link(`${kind}/${name}`)]),
  total > all.length && ` and ${number(total - all.length)} more`,
];

// Each state has a shape in index.html, and a colour.
const MARKS = {
  harm: ["harm", "harm"],
  risk: ["harm", "waits"],
  waits: ["person", "waits"],
  held: ["freeze", "soft"],
  unknown: ["unknown", "waits"],
  done: ["done", "met"],
  going: ["going", "new"],
  later: ["later", "soft"],
  back: ["back", "harm"],
};

/**
 * @param {string | undefined} state
 * @param {string} [name]  for screen readers, where the text beside it doesn't say the same
 */
export const mark = (state, name) =>
  state &&
  svg(
    "svg",
    {
      class: `mark ${MARKS[state][1]}`,
      ...(name ? { role: "img", "aria-label": name } : { "aria-hidden": "true" }),
    },
    svg("use", { href: `#i-${MARKS[state][0]}` }),
  );
export const stateOf = plan =>
  plan.rank ?? { active: "going", completed: "done", rolled_back: "back" }[plan.phase] ?? "later";
export const markOf = plan => mark(stateOf(plan));

export const title = (text, state) =>
  h("h1", { "data-state": state, tabindex: -1 }, mark(state), h("span", null, text));
export const soft = (...text) => h("p", { class: "soft" }, text);
export const time = at => at && h("time", { datetime: at }, when(at));
export const button = (text, click, kind) =>
  h("button", { type: "button", class: kind, "data-id": text, on: { click } }, text);
export const actions = (...buttons) => h("div", { class: "actions", "data-id": "actions" }, buttons);
export const unread = error => soft(`Not known: ${error.message}`);

/** The sentence with which every screen begins. @param {Record<string, any>} parts */
export const verdict = ({ text, mark: state, crumbs, detail, aside, buttons }) =>
  h(
    "div",
    { class: "verdict", "data-id": "verdict" },
    h("div", null, h("p", { class: "crumbs" }, crumbs), title(text, state), detail && h("p", null, detail)),
    aside,
    actions(buttons),
  );

/**
 * @param {string} name
 * @param {{about?: unknown, end?: unknown, kind?: string}} options
 * @param {...unknown} children
 */
export const card = (name, { about, end, kind = "" }, ...children) =>
  h(
    "section",
    { class: `card ${kind}`, "data-id": name },
    h(
      "div",
      { class: "head" },
      h("h2", null, name),
      about && h("p", null, about),
      end && h("span", { class: "end" }, end),
    ),
    children,
  );
export const body = (...children) => h("div", { class: "body" }, children);
export const column = (name, ...children) => h("section", { "data-id": name }, h("h2", null, name), children);
export const section = (name, ...children) => card(name, {}, body(children));

/** @param columns  each [heading, class] */
export const table = (kind, columns, items) =>
  items.length > 0 &&
  h(
    "table",
    { class: kind, "data-id": "table" },
    h(
      "thead",
      null,
      h(
        "tr",
        null,
        columns.map(([name, type]) => h("th", { scope: "col", class: type }, name)),
      ),
    ),
    h("tbody", null, items),
  );

export const rows = items => items.length > 0 && h("ul", { class: "list", "data-id": "rows" }, items);

/** `more` goes below its text, and `action` beside it. @param {Record<string, any>} parts */
export const row = ({ id, mark: state, markName, href, text, detail, more, at, action }) =>
  h(
    "li",
    { "data-id": id },
    mark(state, markName),
    h(
      "div",
      { class: "what" },
      h("strong", null, href ? h("a", { href }, text) : text),
      detail && h("small", null, detail),
      more,
    ),
    time(at),
    action,
  );

/** One line of what has happened. @param {Record<string, any>} parts */
export const line = ({ id, kind, text, actor, at, note, more }) =>
  h(
    "li",
    { "data-id": id, class: kind },
    h("time", { datetime: at }, clock(at)),
    h(
      "div",
      { class: "what" },
      h("p", null, text),
      actor !== undefined && h("small", null, person(actor), note),
      more,
    ),
  );
export const lines = items => items.length > 0 && h("ol", { class: "list log", "data-id": "lines" }, items);

export const facts = (pairs, kind = "") =>
  h(
    "dl",
    { class: `facts ${kind}` },
    pairs.filter(([, value]) => value).map(([name, value]) => [h("dt", null, name), h("dd", null, value)]),
  );

export function command(text) {
  function copy({ target }) {
    getSelection().selectAllChildren(target.previousSibling); // without HTTPS there is no clipboard
    navigator.clipboard?.writeText(text).catch(() => {
      /* it is selected */
    });
  }
  return h(
    "p",
    { class: "command" },
    h(
      "code",
      null,
      text.split(" ").map((word, i) => [i > 0 && " ", h("span", null, word)]),
    ),
    button("Copy", copy, "small"),
  );
}

/** The node's remedies, each "purpose: autonomy …". @param {string[]} [remedies] */
export const commands = (remedies = []) =>
  remedies.map(remedy => {
    const [, purpose, text] = /^(?:(.*?): )?(autonomy .*)$/s.exec(remedy) ?? [remedy, remedy];
    return h(
      "div",
      { class: "remedy" },
      purpose && h("small", null, capital(purpose), text && ":"),
      text && command(text),
    );
  });

/**
 * A field whose value is part of the address, so that it outlives a reload and can be shared.
 * @param kind  an input's type, or [value, text] choices
 */
export function filter(name, label, kind = "search") {
  const value = place().values[name] ?? "";
  const field = {
    name,
    "data-filter": true,
    on: { input: ({ target }) => location.replace(here({ [name]: target.value.trim(), cursor: "" })) },
  };
  const choices = Array.isArray(kind) && new Map([["", "any"], ...kind]);
  if (choices && !choices.has(value)) choices.set(value, value);
  return h(
    "label",
    { "data-id": name, class: value && "set" },
    h("span", null, label),
    choices
      ? h(
          "select",
          field,
          [...choices].map(([choice, text]) =>
            h("option", { value: choice, selected: choice === value, "data-id": `=${choice}` }, text),
          ),
        )
      : h("input", { ...field, type: kind, value, autocapitalize: "none", maxlength: 128 }),
  );
}

export const filters = (...fields) =>
  h(
    "div",
    { class: "filters", "data-id": "filters" },
    fields,
    location.hash.includes("?") && button("Clear", () => location.replace(location.hash.split("?")[0])),
  );

export const next = (page, text = "Next page") =>
  page.next_cursor &&
  h("p", { class: "foot", "data-id": "next" }, h("a", { href: here({ cursor: page.next_cursor }) }, text));
