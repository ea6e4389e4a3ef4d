// A test against Aurora in Node.js: npm install && npm test
import assert from "node:assert/strict";
import { randomUUID } from "node:crypto";
import { after, before, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";

import { FailoverDBClusterCommand, RDSClient } from "@aws-sdk/client-rds";
import { PostgreSqlContainer } from "@testcontainers/postgresql";
import pg from "pg";

// The AWS API accepts any keys, and Testcontainers would publish it on every network interface.
// If your tests run in a container, use the address of Docker's bridge instead of 127.0.0.1, usually 172.17.0.1.
class AuroraContainer extends PostgreSqlContainer {
  async beforeContainerCreated() {
    for (const binding of Object.values(this.hostConfig.PortBindings).flat()) binding.HostIp = "127.0.0.1";
  }
}

let aurora;
let pool;

before(async () => {
  aurora = await new AuroraContainer("aurora-lab/region:0.5.0").withPassword(randomUUID()).withExposedPorts(4566).start();
  pool = new pg.Pool({
    connectionString: aurora.getConnectionUri(),
    ssl: { rejectUnauthorized: false }, // Aurora lets nobody in without TLS.
    connectionTimeoutMillis: 5000,
  });
  pool.on("error", () => {}); // An idle connection has ended, and the pool opens another one.
  await pool.query("CREATE TABLE orders (number int PRIMARY KEY)");
});

after(async () => {
  await pool?.end();
  await aurora?.stop();
});

// The program that is tested: it stores an order once, even if the writer goes away meanwhile.
async function store(order) {
  const deadline = Date.now() + 60_000;
  while (true) {
    try {
      return await pool.query("INSERT INTO orders VALUES ($1) ON CONFLICT DO NOTHING", [order]);
    } catch (error) {
      if (Date.now() > deadline) throw error;
      await sleep(100);
    }
  }
}

test("orders survive a failover and a crash", async () => {
  const rds = new RDSClient({
    endpoint: `http://${aurora.getHost()}:${aurora.getMappedPort(4566)}`,
    region: "us-west-2",
    credentials: { accessKeyId: "any", secretAccessKey: "any" },
  });
  await store(1);
  await rds.send(new FailoverDBClusterCommand({ DBClusterIdentifier: "aurora" }));
  await store(2);
  // What AWS's API can't do, the command in the container does.
  await aurora.exec(["aurora-lab", "fault", "instance", "aurora-2", "kill"]);
  await store(3);
  const { rows } = await pool.query("SELECT number FROM orders ORDER BY number");
  assert.deepEqual(rows.map((row) => row.number), [1, 2, 3]);
});
