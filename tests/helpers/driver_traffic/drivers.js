// The drivers of Node.js and the web server for record.py: node drivers.js NAME PORT WORK
const [name, port, work] = process.argv.slice(2), host = "127.0.0.1";
const login = (database) => ({ host, port: Number(port), user: "tester", database });

async function each(link, act) {
  for (const step of JSON.parse(work)) await act(...step).catch(() => {});
  await link?.end();
}

async function prepared(library) {
  const link = await require(library).createConnection(login("test"));
  await each(link, (sql, values) => (values.length ? link.execute(sql, values) : link.query(sql)));
}

function answer(request, response) {
  if (request.url === "/chunked") response.write("pa"), response.end("id");
  else if (request.url === "/gzip") response.setHeader("Content-Encoding", "gzip").end(require("zlib").gzipSync("paid"));
  else response.writeHead(request.url === "/none" ? 404 : 200, { "Content-Length": 4 }).end("paid");
}

({
  async pg() {
    const link = new (require("pg").Client)(login("postgres"));
    await link.connect();
    await each(link, (sql, values) => link.query(sql, values));
  },
  postgres() {
    const link = require("postgres").default({ ...login("postgres"), max: 1, fetch_types: false });
    each(link, (sql, values) => link.unsafe(sql, values, { prepare: true }));
  },
  mysql2: () => prepared("mysql2/promise"),
  mariadb: () => prepared("mariadb"),
  async ioredis() {
    const link = new (require("ioredis"))({ host, port, enableReadyCheck: false });
    await Promise.allSettled(JSON.parse(work).map((command) => link.call(...command))); // without waiting in between
    link.disconnect();
  },
  fetch: () => each(null, async (method, path) =>
    (await fetch(`http://${host}:${port}${path}`, { method, body: method === "POST" ? "id=700012" : null })).text()),
  server: () => require("http").createServer((q, r) => q.resume().on("end", () => answer(q, r))).listen(port),
})[name]();
