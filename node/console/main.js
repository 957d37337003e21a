// Which screen is read when, and whether what it shows still holds.
import { SILENCE_MS, listen, now, pauseUntilSeen, silence, status } from "./api.js";
import { artifact } from "./artifact.js";
import { cluster } from "./cluster.js";
import { flag } from "./flag.js";
import { flags } from "./flags.js";
import { host, hosts } from "./hosts.js";
import { incident, incidents } from "./incident.js";
import { logIn, logOut } from "./login.js";
import { overview } from "./now.js";
import { actions, button, place, soft, title } from "./parts.js";
import { record } from "./record.js";
import { release } from "./release.js";
import { releases } from "./releases.js";
import { search } from "./search.js";
import { killSwitch } from "./switches.js";
import { h, show, update } from "./view.js";
import { clock, isLocalTime } from "./words.js";

const REST_MS = 300; // between two readings at least
const AGAIN_MS = 5000; // and at most: time alone changes what is so

// By name: the function that reads the screen and returns its elements, and its tab.
const SCREENS = new Map(
  Object.entries({
    "": [overview, ""],
    wall: [overview, ""],
    search: [search],
    releases: [releases, "releases"],
    release: [release, "releases"],
    artifact: [artifact, "releases"],
    flags: [flags, "flags"],
    flag: [flag, "flags"],
    switch: [killSwitch, "flags"],
    hosts: [hosts, "hosts"],
    host: [host, "hosts"],
    cluster: [cluster, "cluster"],
    record: [record, "record"],
    incidents: [incidents, "record"],
    incident: [incident, "record"],
    // Bookmarks may have this:
    switches: [flags, "flags"],
  }),
);
const nowhere = async () => [title("There is no such screen"), h("a", { href: "#/" }, "Go to Now")];

const element = selector => document.querySelector(selector);
const screen = element("#screen");
let shown = null; // the place whose screen stands there
let whole = false; // it is that, and not an error in its place
let doubt = null; // {since, why}, while that may be out of date
let knownAt = now(); // when it was last known to hold
let due = false; // the node has told of a change
let readingSince = null,
  readFor = null,
  readAt = 0,
  restUntil = 0;
let spoken = "";

/**
 * Why the screen can't be relied on. Without a majority it is still the best there is, and showDoubt() says
 * so.
 */
function lost() {
  if (silence() > SILENCE_MS) return `${status.node ?? "The node"} doesn't answer.`;
  if (readingSince !== null && performance.now() - readingSince > SILENCE_MS)
    return `${status.node} is slow to answer.`;
  return status.quorum && (status.age_ms ?? Infinity) > SILENCE_MS && `${status.node} has fallen behind.`;
}

/** Up to when the node has told of all changes. */
const toldUntil = () => now() - silence() - (status.age_ms ?? 0);

function showDoubt() {
  const others = status.others
    .filter(other => !status.missing.includes(other.name) && /^https?:\/\//.test(other.url))
    .map(other => [h("a", { href: `${other.url}/console/${location.hash}` }, other.name), ", "]);
  const elsewhere = ["Try ", others, others.length > 0 && "or ", "the command line."];
  const alone =
    status.quorum === false &&
    h("p", null, `${status.node} has no majority, so this may be out of date. `, elsewhere);
  document.documentElement.classList.toggle("doubt", Boolean(doubt));
  show(
    element("#doubt"),
    doubt
      ? [
          title(`Unknown since ${clock(doubt.since)}`, "unknown"),
          h("p", null, `${doubt.why} `, elsewhere, " Below is what was known then."),
        ]
      : [alone],
  );
}

/**
 * The tab's title and screen readers get the heading; the latter only when more than a figure in it has
 * changed.
 */
function announce() {
  const heading = element("main h1"),
    words = heading.textContent.replace(/[\d,.]+ (%|of|hosts?)/g, "");
  const tab =
    `${doubt || heading.dataset.state === "harm" ? "▲ " : ""}${heading.textContent} - ` +
    `${status.cluster ?? "autonomy"}`;
  if (tab !== document.title) document.title = tab;
  if (words !== spoken) element("#spoken").textContent = heading.textContent;
  spoken = words;
}

function switchTimeZone() {
  if (isLocalTime()) delete localStorage.localTime;
  else localStorage.localTime = "yes";
  due = true;
}

function showChoices() {
  const isWall = document.documentElement.classList.toggle("wall", location.hash === "#/wall");
  show(element("#choices"), [
    h("p", null, isLocalTime() ? "Times are local, except those marked Z or UTC." : "Times are in UTC."),
    h(
      "button",
      { class: "small", on: { click: switchTimeZone } },
      isLocalTime() ? "Use UTC" : "Use local time",
    ),
    h("a", { href: isWall ? "#/" : "#/wall" }, isWall ? "Leave wall mode" : "Wall mode"),
  ]);
}

function showFrame() {
  if (lost()) doubt = { since: knownAt, why: lost() };
  if (!doubt && !due && readingSince === null) knownAt = toldUntil();
  showDoubt();
  showChoices();
  announce();
  if (!status.node) return;
  document.documentElement.dataset.colour = status.colour;
  show(element("#cluster"), [new Text(status.cluster)]);
  show(element("#age"), [
    new Text(
      status.age_ms === null
        ? `Of unknown age, from ${status.node}`
        : `As of ${clock(knownAt)}, from ${status.node}`,
    ),
  ]);
}

/** Another screen begins at its top, and with the focus there. */
function enter(children, tab) {
  screen.replaceChildren();
  show(screen, children);
  for (const link of document.querySelectorAll("nav a"))
    link.ariaCurrent = link.hash === `#/${tab}` ? "page" : null;
  scrollTo(0, 0);
  if (shown !== null) screen.querySelector("h1").focus({ preventScroll: true });
}

async function readScreen() {
  const address = location.hash,
    here = address.split("?")[0] + (/[?&]cursor=[^&]*/.exec(address) ?? ""),
    sound = !lost(),
    holds = toldUntil();
  let children, failure, tab;
  try {
    const { screen: name, id, values } = place(),
      [read, under] = SCREENS.get(name) ?? [nowhere];
    tab = under;
    children = await read(values, id);
  } catch (error) {
    failure = error;
  }
  // The login says why; an open sheet offers it itself.
  if (failure?.status === 401 && !element("dialog").open) return location.reload();
  if (address !== location.hash) return;
  if (failure && here === shown && whole) {
    doubt = { since: knownAt, why: `This screen can't be read: ${failure.message}` };
    return;
  }
  children ??= [
    title(failure.status === 404 ? "That isn't here" : "This can't be shown"),
    soft(failure.message),
  ];
  if (here === shown) update(screen, children);
  else enter(children, tab);
  [shown, whole] = [here, !failure];
  screen.dataset.address = address; // tells a script when a navigation has finished
  if (sound) [doubt, knownAt] = [null, holds];
}

/**
 * One reading at a time, then a rest that grows with what it has cost the node. Nothing puts a reading off,
 * and going elsewhere ends the rest.
 */
async function tend() {
  const began = performance.now(),
    moved = location.hash !== readFor;
  const wanted = due || (doubt && !lost()) || began - readAt > AGAIN_MS;
  if (readingSince === null && !document.hidden && (moved || (wanted && began >= restUntil))) {
    [readingSince, due, readFor] = [began, false, location.hash];
    await readScreen();
    [readingSince, readAt] = [null, performance.now()];
    restUntil = readAt + Math.min(Math.max(REST_MS, 2 * (readAt - began)), AGAIN_MS / 2);
  }
  showFrame();
}

async function start() {
  try {
    if (!(await logIn())) return;
  } catch (error) {
    // Without a leader a node can't be sure that a token is bad, and doesn't say 401.
    show(screen, [
      title("Unknown", "harm"),
      soft(error.message),
      sessionStorage.token && actions(button("Use another token", logOut)),
    ]);
    await pauseUntilSeen(1000);
    return start();
  }
  listen(() => {
    due = true;
  });
  addEventListener("news", () => {
    due = true;
  }); // from output.js
  addEventListener("hashchange", tend);
  document.addEventListener("visibilitychange", tend);
  setInterval(tend, 100);
  tend();
}

start();
