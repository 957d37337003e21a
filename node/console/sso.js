// Single sign-on: sends the browser to the issuer for a code (PKCE), and has the node redeem it. The page
// itself never calls the issuer.
import { ask, path } from "./api.js";

const REDEEM_MS = 20000; // the node may have to ask the issuer several times

const base64url = bytes =>
  btoa(String.fromCharCode(...new Uint8Array(bytes)))
    .replaceAll("+", "-")
    .replaceAll("/", "_")
    .replaceAll("=", "");
const newSecret = () => base64url(crypto.getRandomValues(new Uint8Array(32)));
const ownAddress = () => location.origin + location.pathname;

/** @param issuer  one of GET /v1/login */
export async function goToIssuer({ name, url, client_id }) {
  const start = await ask("GET", path`/v1/login/${name}`),
    state = newSecret(),
    verifier = newSecret();
  const code_challenge = base64url(await crypto.subtle.digest("SHA-256", new TextEncoder().encode(verifier)));
  const values = {
    response_type: "code",
    client_id,
    scope: start.scopes,
    redirect_uri: ownAddress(),
    state,
    code_challenge,
    code_challenge_method: "S256",
  };
  const target = new URL(start.authorization_endpoint);
  for (const [key, value] of Object.entries(values)) target.searchParams.set(key, value);
  sessionStorage.signIn = JSON.stringify({ name, url, state, verifier, place: location.hash });
  location.assign(target);
}

/**
 * Goes back to the screen where the sign-in began.
 * @return the session, or null if the browser doesn't come from an issuer. It throws for a refusal.
 */
export async function returnFromIssuer() {
  const given = Object.fromEntries(new URLSearchParams(location.search));
  if (!given.code && !given.error) return null;
  const { name, url, state, verifier, place = "" } = JSON.parse(sessionStorage.signIn ?? "{}");
  delete sessionStorage.signIn;
  history.replaceState(null, "", ownAddress() + place);
  if (!state || given.state !== state || (given.iss ?? url) !== url)
    throw new Error("This sign-in didn't begin in this tab. Sign in again.");
  if (given.error)
    throw new Error(`The sign-in was refused by ${name}: ${given.error_description ?? given.error}`);
  const body = { code: given.code, code_verifier: verifier, redirect_uri: ownAddress() };
  return ask("POST", path`/v1/login/${name}?timeout=15s`, { body, ms: REDEEM_MS });
}
