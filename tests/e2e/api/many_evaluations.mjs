// Starts 2,000 evaluations at once with Node's own HTTP/2 client, and counts their outcomes. Arguments: URL
// AUTHORIZATION
import { connect } from "node:http2";

const [url, authorization] = process.argv.slice(2);
const session = connect(url).on("error", error => console.error(error.message));

/** @returns {Promise<string>} the status, or the error */
function evaluate() {
  return new Promise(resolve => {
    let outcome = "no answer";
    const path = "/ofrep/v1/evaluate/flags/PROMPT_MODE";
    const stream = session.request({
      ":method": "POST",
      ":path": path,
      "content-type": "application/json",
      authorization,
    });
    stream.on("response", headers => (outcome = String(headers[":status"])));
    stream.on("error", error => (outcome = error.message));
    stream.on("close", () => resolve(outcome));
    stream.resume().end(JSON.stringify({ context: { targetingKey: "user" } }));
  });
}

// The first round begins before the client has the node's settings, and the second after.
for (let round = 0; round < 2; round++) {
  /** @type {Record<string, number>} */
  const counts = {};
  for (const outcome of await Promise.all(Array.from({ length: 2000 }, evaluate)))
    counts[outcome] = (counts[outcome] ?? 0) + 1;
  console.log(JSON.stringify(counts));
}
session.close();
