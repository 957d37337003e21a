// Who you are: a token, or without security a name that nothing proves.
import { ask, optional, pause, read } from "./api.js";
import { actions, button, soft } from "./parts.js";
import { h, show } from "./view.js";
import { capital } from "./words.js";

const OTHER_TABS_MS = 300;

// sessionStorage belongs to one tab, and each link from a chat opens another: tabs tell each other.
const tabs = new BroadcastChannel("autonomy-login");
let waits = false;
tabs.onmessage = ({ data }) => {
  if (data.asks && sessionStorage.token) tabs.postMessage({ token: sessionStorage.token });
  if (data.leaves) leave();
  if (data.token && waits) {
    waits = false;
    sessionStorage.token = data.token;
    location.reload();
  }
};

function leave() {
  delete sessionStorage.token;
  delete localStorage.operator;
  location.reload();
}

export function logOut() {
  tabs.postMessage({ leaves: true });
  leave();
}

function form(heading, fields, hint, enter, problem) {
  const submit = ({ target }) => enter(target.elements.answer.value.trim());
  show(document.querySelector("#screen"), [h("form", { on: { submit } },
    h("h1", null, heading), h("p", { role: "alert" }, problem && capital(problem)), fields, soft(hint), actions(h("button", { class: "safer" }, "Go on")))]);
  document.title = heading;
  document.querySelector("#age").textContent = "";
  document.querySelector("[name=answer]").focus();
}

/** Asks until the node takes the answer, which is then in `storage[key]`. */
function askFor(storage, key, heading, fields, hint, problem) {
  async function enter(answer) {
    storage[key] = answer;
    const { error } = await optional(read("/v1/whoami"));
    if (!error) return location.reload();
    delete storage[key];
    form(heading, fields(), hint, enter, error.message);
  }
  form(heading, fields(), hint, enter, problem);
}

async function askForToken(name, why) {
  const problem = sessionStorage.token && why;
  waits = !sessionStorage.token; // one that was refused may be the others', too
  delete sessionStorage.token;
  if (waits) tabs.postMessage({ asks: true });
  await pause(OTHER_TABS_MS);
  const fields = () => [h("div", { hidden: true }, h("input", { name: "username", value: name, autocomplete: "username" })), // for password managers
    h("label", null, "Token", h("input", { name: "answer", type: "password", autocomplete: "current-password", required: true }))];
  askFor(sessionStorage, "token", `Log in to ${name}`, fields,
    "It is forgotten when you close the tabs of this console. An admin makes one with: autonomy rbac token issue", problem);
}

function askForName(name) {
  const fields = () => h("label", null, "Your name", h("input", { name: "answer", autocomplete: "email", pattern: "[!-~ ]+", required: true }));
  askFor(localStorage, "operator", `Who are you in ${name}?`, fields, "It goes on record with what you change. This cluster has no security, so nothing proves it.");
}

/** @return true: the node knows who you are. Else the page asks you, and is loaded again. It throws when the node doesn't tell. */
export async function logIn() {
  const me = await optional(read("/v1/whoami"));
  if (me.error && me.error.status !== 401) throw me.error;
  if (!me.error && (sessionStorage.token || localStorage.operator)) {
    const roles = me.roles.length > 0 ? ` (${me.roles.join(", ")})` : "";
    show(document.querySelector("footer"), [h("p", null, `You are ${me.principal}${roles}.`, !sessionStorage.token && " Nothing proves it."), button("Log out", logOut, "small")]);
    return true;
  }
  const { cluster: name = location.host, colour = "" } = await optional(ask("GET", "/v1/health"));
  document.querySelector("#cluster").textContent = name;
  document.documentElement.dataset.colour = colour;
  if (me.error) await askForToken(name, me.error.message);
  else askForName(name);
  return false;
}
