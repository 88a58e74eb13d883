// Answers echo, and sends each other node a heartbeat every 100 ms, with all that differs between ordinary runs.
const crypto = require("crypto");
const readline = require("readline");

const heard = new Set();
const send = (src, dest, body) => console.log(JSON.stringify({ src, dest, body }));

function beat(own, all) {
  // With a callback, the bytes are drawn in a thread of the pool.
  crypto.randomBytes(4, (_, bytes) => {
    const note = [Date.now(), process.hrtime.bigint(), Math.random(), bytes.toString("hex"), process.pid, ...heard];
    for (const other of all) if (other !== own) send(own, other, { type: "beat", note: note.join(" ") });
  });
}

readline.createInterface({ input: process.stdin }).on("line", (line) => {
  const { src, dest, body } = JSON.parse(line);
  if (body.type === "beat") return heard.add(src);
  if (body.type === "init") setInterval(beat, 100, dest, body.node_ids);
  send(dest, src, { type: `${body.type}_ok`, in_reply_to: body.msg_id, echo: body.echo });
});
