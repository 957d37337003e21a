// Activates a kill switch through `autonomy mcp` at a node without a quorum: node mcp_no_quorum.mjs PROGRAM
// SWITCH FLAG
import assert from "node:assert/strict";
import { Client } from "@modelcontextprotocol/sdk/client/index.js";
import { StdioClientTransport } from "@modelcontextprotocol/sdk/client/stdio.js";

const [program, name, key] = process.argv.slice(2);
const client = new Client({ name: "test", version: "1" });
await client.connect(new StdioClientTransport({ command: program, args: ["mcp"], env: process.env }));

async function call(tool, args) {
  const result = await client.callTool({ name: tool, arguments: args });
  assert.ok(!result.isError, `${tool}: ${result.content[0].text}`);
  return result.structuredContent;
}

const preview = await call("kill_switch_activate_preview", { name, local: true });
assert.deepEqual(
  preview.present_state.items.map(row => [row.name, row.active]),
  [[name, false]],
);
assert.equal((await call("flags_evaluate", { key })).value, true);
const done = await call("kill_switch_activate_execute", { token: preview.token, reason: "no quorum" });
assert.deepEqual(done.stays_on, []);
assert.equal((await call("flags_evaluate", { key })).value, false);
const { items } = await call("kill_switch_list", { consistency: "stale" });
assert.deepEqual(
  items.filter(row => row.active).map(row => [row.name, row.reason]),
  [[name, "no quorum"]],
);
await client.close();
console.log("done");
