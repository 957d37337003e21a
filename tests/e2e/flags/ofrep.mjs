// What programs do with OpenFeature's own clients. Reads commands from standard input, one JSON list a line,
// and answers each with a line.
//
//   ["server", URL, TOKEN, HOST]        asks the node at each evaluation
//   ["web", URL, TOKEN, CONTEXT]        evaluates all flags once, and again after each change
//   ["get", KIND, TYPE, KEY, DEFAULT, CONTEXT]   the details of one flag, by the client of that kind
//   ["wait", KEY, VALUE]                until the web client has that value for a boolean flag; up to 60 s
import { createInterface } from "node:readline";
import { EventSource } from "eventsource";
import { OpenFeature as Server } from "@openfeature/server-sdk";
import { OFREPProvider } from "@openfeature/ofrep-provider";
import { OpenFeature as Web } from "@openfeature/web-sdk";
import { OFREPWebProvider } from "@openfeature/ofrep-web-provider";

globalThis.EventSource = EventSource; // browsers have it
const evaluate = {
  boolean: "getBooleanDetails",
  string: "getStringDetails",
  number: "getNumberDetails",
  object: "getObjectDetails",
};
const clients = {};
const headers = (token, host) => ({
  headers: [token && ["Authorization", `Bearer ${token}`], host && ["Autonomy-Host", host]].filter(Boolean),
});

const commands = {
  async server(url, token, host) {
    await Server.setProviderAndWait(new OFREPProvider({ baseUrl: url, ...headers(token, host) }));
    clients.server = Server.getClient();
  },
  async web(url, token, context) {
    await Web.setContext(context);
    await Web.setProviderAndWait(new OFREPWebProvider({ baseUrl: url, pollInterval: 0, ...headers(token) }));
    clients.web = Web.getClient();
  },
  async get(kind, type, key, fallback, context) {
    return await clients[kind][evaluate[type]](key, fallback, kind === "server" ? context : undefined);
  },
  async wait(key, value) {
    const end = Date.now() + 60_000;
    while (clients.web.getBooleanValue(key, !value) !== value) {
      if (Date.now() > end) throw new Error(`${key} isn't ${value}`);
      await new Promise(done => setTimeout(done, 5));
    }
  },
};

for await (const line of createInterface({ input: process.stdin })) {
  const [name, ...parameters] = JSON.parse(line);
  try {
    console.log(JSON.stringify({ ok: (await commands[name](...parameters)) ?? null }));
  } catch (error) {
    console.log(JSON.stringify({ error: String(error) }));
  }
}
process.exit(0);
