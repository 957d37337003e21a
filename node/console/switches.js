// Switches: what programs get now, and why; and one kill switch.
import { ask, now, optional, path, read, status } from "./api.js";
import { ROWS_MAX, actions, button, command, facts, line, lines, linkTo, next, row, rows, search, section, soft, title, unread } from "./parts.js";
import { sheet } from "./sheet.js";
import { h } from "./view.js";
import { count, number, some, when, who } from "./words.js";

const VALUE_LETTERS_MAX = 200;
const ASKED_HOLDS_MS = 1800000; // then a reset has to be asked for again

const isOn = one => one.active || Boolean(one.local);
const sentence = one => `Kill switch ${one.name} is ${isOn(one) ? "on" : "not on"}`;
const readReach = name => ask("GET", path`/v1/kill-switches/${name}/reach`);

function covers({ all, prefix, flags }) {
  if (all) return "all flags";
  return prefix ? `the flags that begin with ${prefix}` : some(flags?.slice(0, 5) ?? [], flags?.length) || "no flag";
}

function why(one) {
  if (one.local) return `${who(one.local.actor)}: ${one.local.reason}. It is not on record yet: only nodes that have heard of it hold it.`;
  return one.active ? `It holds ${covers(one)} at the safe value. ${who(one.activated_by)}: ${one.reason}` : `It covers ${covers(one)}.`;
}

/** A node knows only of those that ask it. */
function reachText({ node, clients, behind, hosts, hosts_behind: hostsBehind }) {
  if (clients + hosts === 0) return `No program or host asks ${node} for flags`;
  const share = (all, lag, kind) => all > 0 && `${number(all - lag)} of ${count(all, kind)}`;
  return `Of those that ask ${node}, it has reached ${[share(clients, behind, "program"), share(hosts, hostsBehind, "host")].filter(Boolean).join(" and ")}`;
}

function turnOn(name) {
  const route = path`/v1/kill-switches/${name}`, done = `Kill switch ${name} is on`;
  async function follow() {
    const [one, reach] = await Promise.all([read(route), readReach(name)]), max = reach.clients + reach.hosts;
    if (!isOn(one) || !reach.active) return null; // before the switch is on, nobody lags
    return { by: one.local?.actor ?? one.activated_by, title: `${done}. ${reachText(reach)}`, max, value: max - reach.behind - reach.hosts_behind };
  }
  const told = { title: `Turn kill switch ${name} on?`, deed: "Turn it on without a majority",
    text: `No leader answers. ${status.node} turns it on by itself and tells the nodes that it reaches. It goes on record when a majority is back.` };
  const repeats = "Each try turns it on, even after a reset in between";
  sheet({ path: `${route}/activate`, done, follow, alone: { path: `${route}/activate-here`, done, follow, told, repeats } });
}

function reset({ name }) {
  const fields = [{ name: "reason", label: "Why now? It goes on record." }, { name: "root_cause", label: "What was the cause?" },
    { name: "approver", label: sessionStorage.token ? "Who is to approve it?" : "Who else has agreed?" }];
  const deed = { path: path`/v1/kill-switches/${name}/reset`, fields, exposes: true, done: `Kill switch ${name} is reset` };
  sheet({ ...deed, instead: { code: "unhealthy", label: "Reset anyway…", deed: { ...deed, body: { force: true }, guard: name } } });
}

const approve = ({ name }) => sheet({ path: path`/v1/kill-switches/${name}/approve-reset`, fields: [], exposes: true, done: `Kill switch ${name} is reset` });

const switchRow = one => row({
  id: one.name, rank: isOn(one) && "held", href: linkTo(`switch/${one.name}`), text: sentence(one), detail: why(one),
  at: isOn(one) && (one.local?.at ?? one.activated_at), action: !isOn(one) && button("Turn on…", () => turnOn(one.name), "safer"),
});

function flagLine(flag) {
  const value = JSON.stringify(flag.value), targeted = flag.reason === "DEFAULT" && flag.definition?.targeting;
  const because = flag.switch ? ["held by ", h("a", { href: linkTo(`switch/${flag.switch}`) }, `kill switch ${flag.switch}`)]
    : flag.reason === "STATIC" ? `set by ${who(flag.changed_by)}` : flag.reason === "DISABLED" ? "disabled" : targeted ? "unless its targeting says otherwise" : "its default";
  const shown = value.length > VALUE_LETTERS_MAX ? `${value.slice(0, VALUE_LETTERS_MAX)}…` : value;
  const staged = flag.staged_by ? ["; ", h("a", { href: linkTo(`rollout/${flag.staged_by}`) }, "a change is under way")] : [];
  return line({ id: flag.key, text: [h("strong", null, flag.key), " is ", h("code", null, shown), ": ", because, staged], at: flag.changed_at });
}

export async function switches({ find, cursor }) {
  const [all, flags] = await Promise.all([read("/v1/kill-switches", { find, limit: ROWS_MAX }), read("/v1/flags", { find, cursor, limit: ROWS_MAX })]);
  const onFirst = all.items.toSorted((a, b) => isOn(b) - isOn(a)), none = kind => soft(`No ${kind} has "${find}" in its name.`);
  return [
    title("Switches"), search("Find a kill switch or a flag", all.items.length + flags.items.length),
    section("Kill switches", rows(onFirst.map(switchRow)) || none("kill switch"), all.next_cursor && soft("There are more: search for them. Now has all that are on.")),
    section("What programs get now", flags.items.length > 0 ? lines(flags.items.map(flagLine)) : none("flag"), next(flags)),
  ];
}

export async function killSwitch(_, name) {
  const [one, reach] = await Promise.all([read(path`/v1/kill-switches/${name}`), optional(readReach(name))]);
  const asked = now() - new Date(one.reset_asked?.at) < ASKED_HOLDS_MS ? one.reset_asked : null, last = one.last_reset;
  return [
    title(sentence(one)), h("p", null, why(one)),
    asked && h("p", null, `${who(asked.by)} asks for its reset${asked.force ? ", although things aren't quiet" : ""}: ${asked.reason}`),
    actions(!isOn(one) && button("Turn on…", () => turnOn(name), "safer"),
      one.active && [asked && button("Approve the reset…", () => approve(one), "exposes"), button("Reset…", () => reset(one), "exposes")]),
    section("Who knows",
      reach.error ? unread(reach.error) : h("p", null, `${reachText(reach)}.`, reach.hosts_behind > 0 && ` These lag: ${some(reach.lagging, reach.hosts_behind)}.`),
      soft("This asks all nodes:"), command(`autonomy kill-switch status ${name}`)),
    section("About it", facts([["What for", one.description], ["Covers", covers(one)], ["On since", isOn(one) && when(one.local?.at ?? one.activated_at)],
      ["Cause", asked?.root_cause], ["Last reset", last && `${when(last.reset_at)}, by ${who(last.reset_by)}: ${last.reason}`]])),
  ];
}
