// Requests, the node's stream of status events, and how old it all is.

const READ_MS = 8000;
export const SILENCE_MS = 5000; // the node speaks every 2 s

/** Escapes what is put into it: path`/v1/rollouts/${id}` */
export const path = (texts, ...parts) => String.raw({ raw: texts }, ...parts.map(encodeURIComponent));

export function query(values) {
  const text = String(new URLSearchParams(Object.entries(values).filter(([, value]) => value))).replaceAll(
    "+",
    "%20",
  );
  return text && `?${text}`;
}

export const newId = () => `console-${crypto.getRandomValues(new Uint32Array(4)).join("-")}`;

export const pause = ms => new Promise(goOn => setTimeout(goOn, ms));

/** Waits, and then for as long as the tab is hidden. */
export async function pauseUntilSeen(ms) {
  await pause(ms);
  while (document.hidden)
    await new Promise(goOn => document.addEventListener("visibilitychange", goOn, { once: true }));
}

function proof() {
  if (sessionStorage.token) return { Authorization: `Bearer ${sessionStorage.token}` };
  return localStorage.operator ? { "X-Autonomy-Operator": localStorage.operator } : {};
}

// Ages are counted by the node's clock: a phone's may be wrong.
let skew = 0;
export const now = () => Date.now() + skew;

// Each refusal goes on record. So the trail isn't asked for without the right to it, and a screen repeats no
// refused read.
const TRAIL = /^\/v1\/(audit|changes|incidents\/(related|[^/]+\/timeline))/;
const refusals = new Map();
let permissions = null;
export const notePermissions = all => {
  permissions = all;
};
export const may = permission => permissions?.includes(permission) !== false;
addEventListener("hashchange", () => refusals.clear());

function foreseeRefusal(target) {
  if (!TRAIL.test(target) || may("audit:read")) return refusals.get(target);
  return Object.assign(
    new Error("Your role can't read the audit trail. Load the page again if you get one that can."),
    { status: 403 },
  );
}

/**
 * @return the response, if it is a success. Else it throws, with `status` and `code` if the node has
 *   answered.
 */
export async function send(
  method,
  target,
  { body, headers, ms = READ_MS, signal = AbortSignal.timeout(ms) } = {},
) {
  if (method === "GET" && foreseeRefusal(target)) throw foreseeRefusal(target);
  const options = {
    method,
    signal,
    headers: { ...proof(), ...headers, ...(body && { "Content-Type": "application/json" }) },
    body: JSON.stringify(body),
  };
  const response = await fetch(`..${target}`, options).catch(() => {
    throw new Error("The node doesn't answer.");
  });
  const ahead = Date.parse(response.headers.get("Date")) - Date.now();
  if (ahead) skew = Math.abs(ahead) > SILENCE_MS ? ahead : 0;
  if (response.ok) return response;
  const { detail = `The answer has the status ${response.status}.`, code } = await response
    .json()
    .catch(() => ({}));
  const error = Object.assign(new Error(detail), { status: response.status, code });
  if (method === "GET" && response.status === 403) refusals.set(target, error);
  throw error;
}

export const ask = async (method, target, options) => (await send(method, target, options)).json();

/** What this node has applied: that needs no quorum. */
export const read = (target, values, ms) =>
  ask("GET", target + query({ ...values, consistency: "stale" }), { ms });

/** For a part of a screen that the rest can do without. @return {error} instead of throwing */
export const optional = answer => answer.catch(error => ({ error }));

/** The node's last status event. */
export let status = { others: [], missing: [] };

// One of the two clocks may stand still while the device sleeps.
const moment = () => [performance.now(), Date.now()];
const since = then => Math.max(...moment().map((time, i) => time - then[i]));
let heard = moment(),
  opened = moment(),
  stream = null;

/** Milliseconds since the stream's last byte. */
export const silence = () => since(heard);

async function follow(signal, changed) {
  const response = await send("GET", "/v1/events?status=only", { signal });
  const reader = response.body.pipeThrough(new TextDecoderStream()).getReader();
  for (let rest = "", next; !(next = await reader.read()).done;) {
    const events = (rest + next.value).split("\n\n");
    rest = events.pop();
    for (const event of events.filter(text => /^event: status$/m.test(text))) {
      const fresh = JSON.parse(/^data: (.*)$/m.exec(event)[1]);
      const same = JSON.stringify({ ...fresh, age_ms: 0 }) === JSON.stringify({ ...status, age_ms: 0 });
      status = fresh;
      heard = moment();
      if (!same) changed();
    }
  }
}

/** Keeps one stream open while the page is seen: a browser has only six connections for all tabs. */
export function listen(changed) {
  function tend() {
    if (stream && (document.hidden || Math.min(silence(), since(opened)) > SILENCE_MS)) stream.abort();
    if (stream || document.hidden) return;
    stream = new AbortController();
    opened = moment();
    follow(stream.signal, changed)
      .catch(() => {
        /* silence() tells */
      })
      .finally(() => {
        stream = null;
      });
  }
  document.addEventListener("visibilitychange", tend);
  setInterval(tend, 1000);
  tend();
}
