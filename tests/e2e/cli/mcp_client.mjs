// Uses `autonomy mcp` as a model's program does: node mcp_client.mjs older|newer PROGRAM PLAN
// older: the client that says `initialize`; newer: the one that names its revision in each request.
import assert from "node:assert/strict";

const [kind, program, plan] = process.argv.slice(2);
const packages = {
  older: ["@modelcontextprotocol/sdk/client/index.js", "@modelcontextprotocol/sdk/client/stdio.js"],
  newer: ["@modelcontextprotocol/client", "@modelcontextprotocol/client/stdio"],
};
const [{ Client }, { StdioClientTransport }] = await Promise.all(packages[kind].map(name => import(name)));
const options = kind === "newer" ? { versionNegotiation: { mode: { pin: "2026-07-28" } } } : {};
const client = new Client({ name: "test", version: "1" }, options);
await client.connect(new StdioClientTransport({ command: program, args: ["mcp"], env: process.env }));

async function call(name, args = {}) {
  const result = await client.callTool({ name, arguments: args });
  assert.ok(!result.isError, `${name}: ${result.content[0].text}`);
  return result.structuredContent;
}

async function refused(name, args) {
  const result = await client.callTool({ name, arguments: args });
  assert.ok(result.isError, `${name} was not refused`);
  return result.content[0].text;
}

assert.equal(client.getServerVersion().name, "autonomy");
const { tools } = await client.listTools();
assert.ok(tools.length > 50);
assert.ok(tools.find(tool => tool.name === "rollout_plan_list").annotations.readOnlyHint);
assert.ok(tools.find(tool => tool.name === "rollout_halt_execute").annotations.destructiveHint);

// A flag: nothing happens before the execution, and once then.
const mode = async () => await call("flags_get", { key: "PROMPT_MODE" });
const before = await mode();
const preview = await call("flags_set_preview", { key_value: ["PROMPT_MODE=full"] });
assert.equal(preview.would_run, `autonomy flags set --expected-version=${before.version} PROMPT_MODE=full`);
assert.deepEqual(
  preview.present_state.items.map(flag => flag.value),
  [before.value],
);
assert.equal((await mode()).version, before.version);
assert.match(await refused("rollout_halt_execute", { token: preview.token, reason: "r" }), /another tool/);
const done = await call("flags_set_execute", { token: preview.token, reason: "a trial" });
assert.equal(done.value, "full");
assert.deepEqual(await call("flags_set_execute", { token: preview.token, reason: "again" }), done);
assert.equal((await mode()).version, before.version + 1);

// Somebody was faster: what was shown is over.
const late = await call("flags_unset_preview", { key: "PROMPT_MODE" });
const first = await call("flags_unset_preview", { key: "PROMPT_MODE" });
await call("flags_unset_execute", { token: first.token, reason: "r" });
assert.match(await refused("flags_unset_execute", { token: late.token, reason: "r" }), /version/);
assert.equal((await call("mcp_admin_flags", { action: "set", flags: { PROMPT_MODE: "full" } })).ok, true);

// A plan's halt, which asks people for a confirmation.
const halt = await call("rollout_halt_preview", { plan_id: plan });
assert.equal(halt.present_state.halted, false);
const halted = await call("rollout_halt_execute", { token: halt.token, reason: "INCIDENT: errors" });
assert.deepEqual(
  await call("rollout_halt_execute", { token: halt.token, reason: "INCIDENT: errors" }),
  halted,
);
assert.equal((await call("rollout_plan_describe", { plan_id: plan })).halted, true);
assert.match(await refused("rollout_plan_describe", { plan_id: "nobody" }), /nobody/);

// Several at once, on one connection.
const answers = await Promise.all(Array.from({ length: 12 }, () => call("rollout_plan_list")));
assert.ok(answers.every(answer => answer.items.some(row => row.plan_id === plan)));

// The runbook's tool.
const flags = args => call("mcp_admin_flags", args);
assert.equal((await flags({ action: "get" })).flags.PROMPT_MODE, "full");
const set = await flags({ action: "set", flags: { PROMPT_MODE: "compact", RESEARCH_LAYER: 0 } });
assert.deepEqual([set.ok, set.updated_flags], [true, ["PROMPT_MODE", "RESEARCH_LAYER"]]);
assert.deepEqual(await flags({ action: "get", flag: "RESEARCH_LAYER" }), {
  ok: true,
  flag: "RESEARCH_LAYER",
  value: false,
  default: true,
});
assert.deepEqual(await flags({ action: "reset", flag: "RESEARCH_LAYER" }), {
  ok: true,
  flag: "RESEARCH_LAYER",
  default_value: true,
});
const unknown = JSON.parse(await refused("mcp_admin_flags", { action: "get", flag: "NOBODY" }));
assert.equal(unknown.ok, false);
assert.match(unknown.error, /NOBODY/);
await client.close();
console.log("done");
