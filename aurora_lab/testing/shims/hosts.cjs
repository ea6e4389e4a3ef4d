// Lets Node.js find the names in the file $AURORA_LAB_HOSTS. Loaded by `--require`, where nothing else helps.
const dns = require("node:dns");
const fs = require("node:fs");

const known = new Map();
for (const line of fs.readFileSync(process.env.AURORA_LAB_HOSTS, "utf8").split("\n")) {
  const [address, ...names] = line.split("#")[0].trim().split(/\s+/);
  for (const name of names) known.set(name.toLowerCase(), address);
}
const lookup = dns.lookup;
dns.lookup = (name, options, done) =>
  lookup(known.get(String(name).toLowerCase()) ?? name, options, done);
