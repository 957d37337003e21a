// Hosts as tiles, or as bars when the node only counts them.
import { meter } from "./chart.js";
import { linkTo, names } from "./parts.js";
import { h } from "./view.js";
import { number, sum } from "./words.js";

/** The node's states, the worst first. */
export const STATES = {
  failing: { word: "failing", mark: "harm", fill: "f-harm" },
  silent: { word: "silent", mark: "unknown", fill: "f-waits" },
  changing: { word: "changing", mark: "going", fill: "f-new" },
  trying: { word: "trying a change", mark: "going", fill: "f-runs" },
  settled: { word: "settled", mark: "done", fill: "f-old" },
};
const ORDER = Object.keys(STATES);
const TILES_MAX = 600,
  NAMED_MAX = 24;

export const size = group => sum(Object.values(group.counts));
export const siteName = (group, groups) => group.name || (groups.length > 1 ? "other" : "all");
/** @param fills  for states that have another colour here */
export const stateMeter = (group, total, kind, fills = {}) =>
  meter(
    ORDER.map(state => [group.counts[state], fills[state] ?? STATES[state].fill]),
    total,
    kind,
  );
const hostsIn = (group, state) => Object.keys(group.hosts).filter(name => group.hosts[name] === state);

/** Tiles are no tab stops: the table of hosts is. Hosts of a later stage may have no names yet. */
function stateTiles(group, state) {
  const hosts = hostsIn(group, state);
  return Array.from({ length: group.counts[state] }, (_, i) =>
    h("a", {
      class: `tile ${state}`,
      href: hosts[i] && linkTo(`host/${hosts[i]}`),
      title: hosts[i],
      tabindex: -1,
    }),
  );
}

function namedTiles(group, state) {
  const hosts = hostsIn(group, state),
    nameless = group.counts[state] - hosts.length;
  return [
    hosts.map(host =>
      h("a", { class: `tile named ${state}`, href: linkTo(`host/${host}`), tabindex: -1 }, host),
    ),
    nameless > 0 && h("span", { class: "soft" }, `${nameless} not chosen yet`),
  ];
}

function trouble(groups, state) {
  const hosts = groups.flatMap(group => hostsIn(group, state));
  return (
    hosts.length > 0 &&
    h(
      "p",
      { class: "trouble" },
      h("b", null, state === "silent" ? "Silent: " : "Failing: "),
      names("host", hosts.slice(0, 8), hosts.length),
    )
  );
}

/** @param words  for states that mean something else here */
export function tiles(groups, words = {}) {
  const total = sum(groups.map(size)),
    draw = total <= NAMED_MAX ? namedTiles : stateTiles;
  const picture = group =>
    total <= TILES_MAX
      ? h(
          "div",
          { class: "tiles", "aria-hidden": "true" },
          ORDER.map(state => draw(group, state)),
        )
      : stateMeter(group, size(group), "thick");
  const key = ORDER.map(state => [state, sum(groups.map(group => group.counts[state] ?? 0))]).filter(
    ([, many]) => many > 0,
  );
  return [
    h(
      "ul",
      { class: "groups" },
      groups
        .filter(size)
        .map(group =>
          h(
            "li",
            null,
            h(
              "div",
              null,
              h("b", null, siteName(group, groups)),
              " ",
              h("span", { class: "soft" }, number(size(group))),
            ),
            picture(group),
          ),
        ),
    ),
    h(
      "ul",
      { class: "key" },
      key.map(([state, many]) =>
        h(
          "li",
          null,
          h("i", { class: `tile ${state}`, "aria-hidden": "true" }),
          h("span", null, h("b", null, number(many)), ` ${words[state] ?? STATES[state].word}`),
        ),
      ),
    ),
    trouble(groups, "failing"),
    trouble(groups, "silent"),
  ];
}
