// Who you are: a session or a token, or without security a name that nothing proves.
import { ask, notePermissions, optional, path, pause, read } from "./api.js";
import { actions, button, soft } from "./parts.js";
import { goToIssuer, returnFromIssuer } from "./sso.js";
import { h, show } from "./view.js";
import { capital } from "./words.js";

const OTHER_TABS_MS = 300;
const PASTED_ALONG = /[\s\p{Cf}"'`“”‘’]/gu; // what chats and documents put around a token, or into it
const SESSION_ENDED = "Your session has expired, or was revoked.";

// sessionStorage belongs to one tab, and each link from a chat opens another: tabs tell each other.
const tabs = new BroadcastChannel("autonomy-login");
let waits = false;
export let principal = null; // once the node has named it
let renewed = null; // called when another tab has a new token for the same person

/** @param session  its id; "" for a token that was typed */
const keepProof = ({ token, session = "" }) => Object.assign(sessionStorage, { token, session });
const shareProof = () =>
  tabs.postMessage({ token: sessionStorage.token, session: sessionStorage.session, principal });

tabs.onmessage = ({ data }) => {
  if (data.asks && sessionStorage.token) shareProof();
  if (data.leaves) leave();
  if (data.token && waits) {
    waits = false;
    keepProof(data);
    location.reload();
  } else if (renewed && data.principal === principal && data.token !== sessionStorage.token) {
    keepProof(data);
    renewed();
    renewed = null;
  }
};

function leave() {
  sessionStorage.clear();
  delete localStorage.operator;
  location.reload();
}

export async function logOut() {
  if (sessionStorage.session)
    await optional(
      ask("DELETE", path`/v1/credentials/${sessionStorage.session}`, {
        body: { reason: "logged out of the console" },
      }),
    );
  tabs.postMessage({ leaves: true });
  leave();
}

/**
 * A button that logs in again in another tab, so that this one keeps what it was doing.
 * @param then  called afterwards
 */
export function offerLogin(then) {
  renewed = then;
  return button(
    `Log in again as ${principal}`,
    () => {
      sessionStorage.renews = principal; // the new tab starts with a copy of this storage
      const tab = open(location.href);
      delete sessionStorage.renews;
      if (tab) tab.opener = null;
    },
    "safer",
  );
}

const showProblem = ({ message }) => {
  document.querySelector("[role=alert]").textContent = capital(message);
};

function form(heading, fields, hint, enter, problem) {
  const submit = ({ target }) => enter(target.elements.answer.value.trim());
  show(document.querySelector("#screen"), [
    h(
      "form",
      { on: { submit } },
      h("h1", null, heading),
      h("p", { role: "alert" }, problem && capital(problem)),
      fields,
      soft(hint),
      actions(h("button", { class: "safer" }, "Go on")),
    ),
  ]);
  document.title = heading;
  document.querySelector("#age").textContent = "";
  document.querySelector("#screen button, [name=answer]").focus();
}

/** Asks until the node takes the answer, which is then in `storage[key]`. */
function askFor(storage, key, heading, fields, hint, problem) {
  async function enter(typed) {
    const answer = key === "token" ? typed.replace(PASTED_ALONG, "") : typed,
      [stray] = /[^ -~]/u.exec(answer) ?? [];
    if (stray)
      return form(
        heading,
        fields(),
        hint,
        enter,
        `That has the character "${stray}", which no ${key} has. Copy it again.`,
      );
    storage[key] = answer;
    const { error } = await optional(read("/v1/whoami"));
    if (!error) return location.reload();
    delete storage[key];
    form(heading, fields(), hint, enter, error.message);
  }
  form(heading, fields(), hint, enter, problem);
}

async function askForToken(name, problem) {
  waits = !problem; // a token that was refused may be the others', too
  delete sessionStorage.token;
  delete sessionStorage.session;
  if (waits) tabs.postMessage({ asks: true });
  const [{ issuers = [], error }] = await Promise.all([
    optional(ask("GET", "/v1/login?timeout=2s")),
    pause(OTHER_TABS_MS),
  ]);
  const signIn = issuer =>
    h(
      "p",
      null,
      button(`Sign in with ${issuer.name}`, () => goToIssuer(issuer).catch(showProblem), "safer"),
    );
  const fields = () => [
    issuers.filter(issuer => issuer.takes_code).map(signIn),
    error && soft(`Single sign-on isn't available: ${error.message}`),
    // For password managers.
    h("div", { hidden: true }, h("input", { name: "username", value: name, autocomplete: "username" })),
    h(
      "label",
      null,
      "Token",
      h("input", { name: "answer", type: "password", autocomplete: "current-password", required: true }),
    ),
  ];
  askFor(
    sessionStorage,
    "token",
    `Log in to ${name}`,
    fields,
    "It is forgotten when you close the tabs of this console. An admin makes one with: " +
      "autonomy access token issue",
    problem,
  );
}

function askForName(name) {
  const fields = () =>
    h(
      "label",
      null,
      "Your name",
      h("input", { name: "answer", autocomplete: "email", pattern: "[!-~ ]+", required: true }),
    );
  askFor(
    localStorage,
    "operator",
    `Who are you in ${name}?`,
    fields,
    "It goes on record with what you change. This cluster has no security, so nothing proves it.",
  );
}

/**
 * @return true: the node knows who you are. Else the page asks you, and is loaded again. It throws when the
 *   node doesn't tell.
 */
export async function logIn() {
  const session = await optional(returnFromIssuer());
  if (session?.token) keepProof({ token: session.token, session: session.credential_id });
  const me = await optional(read("/v1/whoami"));
  if (me.error && me.error.status !== 401) throw me.error;
  if (!me.error && (sessionStorage.token || localStorage.operator)) {
    principal = me.principal;
    notePermissions(me.permissions);
    if (sessionStorage.token) shareProof();
    if (sessionStorage.renews === principal) setTimeout(close, OTHER_TABS_MS);
    delete sessionStorage.renews;
    const roles = me.roles.length > 0 ? ` (${me.roles.join(", ")})` : "";
    show(document.querySelector("#you"), [
      h("p", null, `You are ${me.principal}${roles}.`, !sessionStorage.token && " Nothing proves it."),
      button("Log out", logOut, "small"),
    ]);
    return true;
  }
  const { cluster: name = location.host, colour = "" } = await optional(ask("GET", "/v1/health"));
  document.querySelector("#cluster").textContent = name;
  document.documentElement.dataset.colour = colour;
  if (me.error)
    await askForToken(
      name,
      session?.error?.message ??
        (sessionStorage.session ? SESSION_ENDED : sessionStorage.token && me.error.message),
    );
  else askForName(name);
  return false;
}
