// What a person can still do without a quorum: turn a kill switch on, and follow the runbook.
import { optional, read } from "./api.js";
import { body, card, command, rows, unread } from "./parts.js";
import { switchRow } from "./switches.js";
import { h } from "./view.js";

const SWITCHES_MAX = 6;

/** @param {{items: {condition: string}[]}} attention */
export const lacksQuorum = ({ items }) => items.some(item => item.condition === "no_majority");

/**
 * A lost quorum alone harms no user. So the global switch is the main button only for a service that is down,
 * and has no narrower switch advised.
 * @param {import("./service.js").Service[]} services
 */
export async function quorumCards(services) {
  const isNeeded = services.some(
    service => service.health === "down" && service.next?.action !== "kill_switch",
  );
  const offer = (/** @type {{all: boolean}} */ one) => switchRow(one, isNeeded && Boolean(one.all), true);
  const switches = await optional(read("/v1/kill-switches", { limit: SWITCHES_MAX }));
  return h(
    "div",
    { class: "split", "data-id": "quorum" },
    card(
      "Kill switches still work",
      { end: h("a", { href: "#/flags" }, "All switches →") },
      switches.error ? body(unread(switches.error)) : rows(switches.items.map(offer)),
    ),
    card(
      "Get the quorum back",
      {},
      body(
        h(
          "p",
          null,
          "Start the missing nodes, and the cluster recovers automatically. " +
            "Force a quorum only if their disks are gone.",
        ),
        command("autonomy cluster status"),
        h("p", null, h("a", { href: "quorum-loss.md", target: "_blank" }, "Open the runbook")),
      ),
    ),
  );
}
