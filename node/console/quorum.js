// What a person can still do without a quorum: turn a kill switch on, and follow the runbook.
import { optional, read } from "./api.js";
import { body, card, command, rows, unread } from "./parts.js";
import { switchRow } from "./switches.js";
import { h } from "./view.js";

const SWITCHES_MAX = 6;

/** @param {{items: {condition: string}[]}} attention */
export async function quorumCards({ items }) {
  if (!items.some(item => item.condition === "no_majority")) return null;
  const switches = await optional(read("/v1/kill-switches", { limit: SWITCHES_MAX }));
  return h("div", { class: "split", "data-id": "quorum" },
    card("Kill switches still work", { end: h("a", { href: "#/flags" }, "All switches →") }, switches.error ? body(unread(switches.error)) : rows(switches.items.map(switchRow))),
    card("Get the quorum back", {}, body(h("p", null, "Start the missing nodes, and the cluster recovers automatically. Force a quorum only if their disks are gone."),
      command("autonomy ha status"), h("p", null, h("a", { href: "quorum-loss.md", target: "_blank" }, "Open the runbook")))));
}
