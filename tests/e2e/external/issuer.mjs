// An OpenID provider on loopback: node issuer.mjs PORT [URL OF A CONSOLE...]. Each start makes new keys,
// under the same names.
// It signs in any name with any password, hands JWTs to jobs as a CI system does, and prints each path that
// is asked for.
import { generateKeyPairSync } from "node:crypto";
import { existsSync, rmSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { Provider } from "oidc-provider";

const port = Number(process.argv[2]);
const consoles = process.argv.slice(3);
const groups = {
  ann: ["sre", "staff"],
  bob: ["staff", "web"],
  mallory: ["sre", "left"],
  unverified: ["sre"],
};
const makeKey = (kid, alg, type, options) => ({
  kid,
  alg,
  use: "sig",
  ...generateKeyPairSync(type, options).privateKey.export({ format: "jwk" }),
});
const job = name => ({
  client_id: name,
  client_secret: "test",
  grant_types: ["client_credentials"],
  redirect_uris: [],
  response_types: [],
});

const provider = new Provider(`http://127.0.0.1:${port}`, {
  jwks: {
    keys: [
      makeKey("people", "RS256", "rsa", { modulusLength: 2048 }),
      makeKey("jobs", "ES256", "ec", { namedCurve: "P-256" }),
    ],
  },
  cookies: { keys: ["test"] },
  clients: [
    {
      client_id: "autonomy",
      application_type: "native",
      token_endpoint_auth_method: "none",
      response_types: ["code"],
      grant_types: ["authorization_code", "urn:ietf:params:oauth:grant-type:device_code"],
      // A native client may not have those.
      redirect_uris: ["http://127.0.0.1/callback", ...consoles.filter(url => !url.includes("127.0.0.1"))],
    },
    {
      // without the device grant and the scope groups
      client_id: "narrow",
      application_type: "native",
      token_endpoint_auth_method: "none",
      scope: "openid email",
      redirect_uris: ["http://127.0.0.1/callback"],
    },
    {
      client_id: "web",
      client_secret: "local-test-secret",
      token_endpoint_auth_method: "client_secret_post",
      redirect_uris: ["http://127.0.0.1:8250/callback", ...consoles],
    },
    job("repo:shop/checkout:environment:production"),
    job("repo:shop/checkout:pull_request"),
  ],
  scopes: ["openid", "email", "groups"],
  claims: { openid: ["sub"], email: ["email", "email_verified"], groups: ["groups"] },
  findAccount: (_, name) => ({
    accountId: name,
    claims: () => ({
      sub: name,
      email: `${name}@example.com`,
      email_verified: name !== "unverified",
      groups: groups[name] ?? [],
    }),
  }),
  features: {
    deviceFlow: { enabled: true },
    clientCredentials: { enabled: true },
    resourceIndicators: {
      // a job chooses its audience: resource=urn:audience:NAME
      enabled: true,
      getResourceServerInfo: (_, resource) => ({
        scope: "",
        audience: resource.split(":").pop(),
        accessTokenFormat: "jwt",
        jwt: { sign: { alg: "ES256" } },
      }),
    },
  },
});
provider.use(async (context, next) => {
  console.log(`asked ${context.path}`);
  while (context.path === "/me" && existsSync(process.env.HOLD_USERINFO)) await sleep(20);
  if (context.path === "/token" && existsSync(process.env.FAIL_ONCE)) {
    rmSync(process.env.FAIL_ONCE);
    context.status = 502;
    return;
  }
  await next();
  if (context.path === "/device/auth") context.body.interval = 1;
});
provider.listen(port, "127.0.0.1", () => console.log("listening"));
