// The search in the header: kill switches, artifacts, flags and hosts at once.
import { optional, query, read } from "./api.js";
import { readEnvironments } from "./environments.js";
import { flagRow } from "./flags.js";
import { hostTable } from "./hosts.js";
import { body, card, rows, soft, unread, verdict } from "./parts.js";
import { artifactTable } from "./releases.js";
import { switchRow } from "./switches.js";
import { h } from "./view.js";

// Each has its heading, its route, the screen with the rest, and how it is drawn.
const KINDS = [
  ["Kill switches", "kill-switches", "flags", page => rows(page.items.map(one => switchRow(one, false)))],
  ["Artifacts", "artifacts", "releases", artifactTable],
  ["Flags", "flags", "flags", (page, production) => rows(page.items.map(flag => flagRow(flag, production)))],
  ["Hosts", "fleet", "hosts", page => hostTable(page)],
];

export async function search({ find = "" }) {
  const environments = await optional(readEnvironments());
  return [
    verdict({ text: `Results for "${find}"` }),
    await Promise.all(
      KINDS.map(async ([name, route, screen, draw]) => {
        const page = await optional(read(`/v1/${route}`, { find, limit: 10 }));
        return card(
          name,
          { end: page.next_cursor && h("a", { href: `#/${screen}${query({ find })}` }, "More →") },
          page.error ? body(unread(page.error)) : draw(page, environments[0]) || body(soft("None matches.")),
        );
      }),
    ),
  ];
}

const form = document.querySelector(".jump"),
  field = form.elements.jump;
form.handlers = {
  submit: () => {
    location.hash = `#/search${query({ find: field.value.trim() })}`;
  },
};
addEventListener("keydown", event => {
  if (event.key !== "/" || event.target.closest("input, textarea, select, dialog")) return;
  event.preventDefault();
  field.select();
});
