// The search in the header: hosts, artifacts and flags at once.
import { optional, query, read } from "./api.js";
import { flagRow } from "./flags.js";
import { hostTable } from "./hosts.js";
import { body, card, rows, soft, unread, verdict } from "./parts.js";
import { artifactTable } from "./releases.js";
import { h } from "./view.js";

const KINDS = [["Artifacts", "artifacts", "releases", artifactTable], ["Flags", "flags", "flags", page => rows(page.items.map(flag => flagRow(flag)))], ["Hosts", "fleet", "hosts", hostTable]];

export async function search({ find = "" }) {
  return [verdict({ text: `Results for "${find}"` }), await Promise.all(KINDS.map(async ([name, route, screen, draw]) => {
    const page = await optional(read(`/v1/${route}`, { find, limit: 10 }));
    return card(name, { end: page.next_cursor && h("a", { href: `#/${screen}${query({ find })}` }, "More →") }, page.error ? body(unread(page.error)) : draw(page) || body(soft("None matches.")));
  }))];
}

const form = document.querySelector(".jump"), field = form.elements.jump;
form.handlers = { submit: () => { location.hash = `#/search${query({ find: field.value.trim() })}`; } };
addEventListener("keydown", event => {
  if (event.key !== "/" || event.target.closest("input, textarea, select, dialog")) return;
  event.preventDefault();
  field.select();
});
