// An https target that speaks HTTP/2 and HTTP/1.1, behind a firewall that forgets its connections at each
// line on stdin.
// It prints its port, "forgot", and each request's HTTP version and body.
import fs from "node:fs";
import http2 from "node:http2";
import net from "node:net";

const pem = fs.readFileSync(process.argv[2]),
  open = [];
const target = http2.createSecureServer({ key: pem, cert: pem, allowHTTP1: true }, (request, answer) => {
  let body = "";
  request
    .on("data", part => (body += part))
    .on("end", () => answer.end(() => console.log(`HTTP/${request.httpVersion} ${body}`)));
});
target.keepAliveTimeout = 600000;
const firewall = net.createServer(near => {
  const far = net.connect(target.address().port, "127.0.0.1");
  for (const end of [near, far]) end.on("error", () => {});
  near.pipe(far).pipe(near);
  open.push([near, far]);
});
target.listen(0, "127.0.0.1", () =>
  firewall.listen(0, "127.0.0.1", () => console.log(firewall.address().port)),
);
process.stdin
  .on("end", () => process.exit())
  .on("data", () => {
    for (const [near, far] of open.splice(0)) {
      near.unpipe();
      far.unpipe();
      near.resume();
    }
    console.log("forgot");
  });
