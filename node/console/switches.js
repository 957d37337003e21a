// Kill switches: turning one on, and its page.
import { ask, now, optional, path, read, status } from "./api.js";
import { button, command, facts, linkTo, names, row, section, unread, verdict } from "./parts.js";
import { history, readHistory } from "./record.js";
import { sheet } from "./sheet.js";
import { h } from "./view.js";
import { count, number, some, when, who } from "./words.js";

const NAMED_MAX = 10;
const ASKED_HOLDS_MS = 1800000; // then a reset has to be asked for again

export const isOn = one => one.active || Boolean(one.local);
const sentence = one => `Kill switch ${one.name} is ${isOn(one) ? "on" : "not on"}`;
const readReach = async name => (await ask("GET", path`/v1/kill-switches/${name}/reach?fleet=true`)).fleet;

function covers({ all, prefix, flags }) {
  if (all) return "all flags";
  return prefix
    ? `the flags that begin with ${prefix}`
    : some(flags?.slice(0, 5) ?? [], flags?.length) || "no flag";
}

function why(one) {
  if (one.local)
    return (
      `${who(one.local.actor)}: ${one.local.reason}. It is not on record yet: ` +
      `only nodes that have heard of it hold it.`
    );
  if (one.artifacts?.length > 0 && covers(one) === "no flag")
    return `While it is on, releases of ${some(one.artifacts)} are frozen.`;
  return one.active
    ? `It holds ${covers(one)} at the safe value. ${who(one.activated_by)}: ${one.reason}`
    : `It covers ${covers(one)}.`;
}

function reachText({ active, hosts, hosts_reached: reached, clients, clients_behind: behind }) {
  const share = (some, all, kind) => all > 0 && `${number(some)} of ${count(all, kind)}`;
  const shares = [share(reached, hosts, "host"), share(clients - behind, clients, "program")].filter(Boolean);
  if (shares.length === 0) return "No program or host asks for flags";
  return active ? `It has reached ${shares.join(" and ")}` : `It is off for ${shares.join(" and ")}`;
}

/** Who may still lack it. */
function stragglers({
  active,
  nodes,
  lagging,
  hosts_behind: behind,
  missing_hosts: missing,
  silent_host_ids: silent,
}) {
  const say = (words, all, total) =>
    all.length > 0 && h("p", null, words, names("host", all.slice(0, NAMED_MAX), total ?? all.length));
  return [
    say("Not confirmed yet: ", lagging, behind),
    say("No node hears: ", missing),
    say("Silent: ", silent),
    nodes
      .filter(node => node.problem || node.active !== active)
      .map(({ node, problem }) =>
        h("p", null, `Node ${node} ${problem ? "doesn't answer" : "doesn't have it yet"}.`),
      ),
  ];
}

export function turnOn(name, reason) {
  const route = path`/v1/kill-switches/${name}`,
    done = `Kill switch ${name} is on`;
  const alone = `${done} at ${status.node}, but not on record: other nodes and their hosts may not know`;
  const helps = async () => covers(await read(route)) !== "no flag";
  async function follow() {
    const one = await read(route);
    if (!isOn(one)) return null;
    const reach = await readReach(name),
      by = one.local?.actor ?? one.activated_by,
      more = stragglers(reach);
    if (!reach.active) return null;
    if (one.local) return { by, more, title: `${alone}. ${reachText(reach)}` };
    // The nodes count as one more.
    const value = reach.hosts_reached + reach.clients - reach.clients_behind + (reach.everywhere ? 1 : 0);
    return { by, more, title: `${done}. ${reachText(reach)}`, value, max: reach.hosts + reach.clients + 1 };
  }
  const told = {
    title: `Turn kill switch ${name} on?`,
    deed: "Turn it on without a majority",
    text:
      `No leader answers. ${status.node} turns it on by itself and tells the nodes that it reaches. ` +
      `It goes on record when a majority is back.`,
  };
  const repeats = "Each try turns it on, even after a reset in between";
  sheet({
    path: `${route}/activate`,
    why: reason,
    done,
    follow,
    alone: {
      path: `${route}/activate-here`,
      draft: `${route}/activate`,
      why: reason,
      done: alone,
      follow,
      told,
      repeats,
      helps,
    },
  });
}

function reset({ name }) {
  const fields = [
    { name: "reason", label: "Why now? It goes on record." },
    { name: "root_cause", label: "What was the cause?" },
    ...(sessionStorage.token ? [] : [{ name: "approver", label: "Who else has agreed?" }]),
  ];
  const deed = {
    path: path`/v1/kill-switches/${name}/reset`,
    fields,
    exposes: true,
    done: `Kill switch ${name} is reset`,
  };
  sheet({
    ...deed,
    instead: {
      code: "unhealthy",
      label: "Reset anyway…",
      deed: { ...deed, body: { force: true }, guard: name },
    },
  });
}

const approve = ({ name }) =>
  sheet({
    path: path`/v1/kill-switches/${name}/approve-reset`,
    fields: [],
    exposes: true,
    done: `Kill switch ${name} is reset`,
  });

/** Without a majority, the record may lack a reset. Then only a new activation makes sure. */
const mayTurnOn = (one, isStale) => (isStale ? !one.local : !isOn(one));
const turnOnButton = (one, kind) =>
  button(isOn(one) ? "Turn on again…" : "Turn on…", () => turnOn(one.name), kind);

export const switchRow = (one, isMain = true, isStale = false) =>
  row({
    id: one.name,
    mark: isOn(one) ? "held" : "later",
    href: linkTo(`switch/${one.name}`),
    text: sentence(one),
    detail: why(one),
    at: isOn(one) && (one.local?.at ?? one.activated_at),
    action: mayTurnOn(one, isStale) && turnOnButton(one, isMain && "safer"),
  });

export async function killSwitch(_, name) {
  const [one, reach, trail] = await Promise.all([
    read(path`/v1/kill-switches/${name}`),
    optional(readReach(name)),
    optional(readHistory({ resource: name })),
  ]);
  const asked = now() - new Date(one.reset_asked?.at) < ASKED_HOLDS_MS ? one.reset_asked : null,
    last = one.last_reset;
  const isStale = reach.nodes?.every(node => node.problem || node.stale);
  return [
    verdict({
      text: sentence(one),
      mark: isOn(one) && "held",
      crumbs: [h("a", { href: "#/flags" }, "Flags"), ` / ${name}`],
      detail: why(one),
      buttons: [
        mayTurnOn(one, isStale) && turnOnButton(one, "safer"),
        one.active && [
          asked && button("Approve the reset…", () => approve(one), "exposes"),
          button("Reset…", () => reset(one), "exposes"),
        ],
      ],
    }),
    asked &&
      h(
        "p",
        null,
        `${who(asked.by)} asks for its reset` +
          `${asked.force ? ", although things aren't quiet" : ""}: ${asked.reason}`,
      ),
    section(
      "Who knows",
      reach.error ? unread(reach.error) : [h("p", null, `${reachText(reach)}.`), stragglers(reach)],
      command(`autonomy kill-switch status ${name}`),
    ),
    section(
      "About it",
      facts([
        ["What for", one.description],
        ["Covers", one.flags?.length > 0 ? names("flag", one.flags) : covers(one)],
        ["Freezes", one.artifacts?.join(", ")],
        ["On since", isOn(one) && when(one.local?.at ?? one.activated_at)],
        ["Cause", asked?.root_cause],
        [
          "Last reset",
          last &&
            `${when(last.reset_at)}, by ${who(last.reset_by)}, approved by ${who(last.approver)}: ` +
              `${last.reason}`,
        ],
      ]),
    ),
    history(trail, { resource: name }),
  ];
}
