// Stores messages of three chat rooms with node-postgres.
const { randomUUID } = require("node:crypto");
const { setTimeout: sleep } = require("node:timers/promises");
const { Pool } = require("pg");

const pool = new Pool({
  connectionString: process.env.DATABASE_URL,
  connectionTimeoutMillis: 3000,
  query_timeout: 3000,
});
pool.on("error", (error) => console.log(`idle connection: ${error.message}`));

async function store(message, author) {
  for (;;) {
    try {
      await pool.query("INSERT INTO messages (id, author) VALUES ($1, $2) ON CONFLICT DO NOTHING", [message, author]);
      return;
    } catch (error) {
      console.log(error.message);
      await sleep(200);
    }
  }
}

async function chat(room) {
  for (;;) {
    const message = randomUUID();
    await store(message, `${room}, at ${process.hrtime.bigint()}`);
    console.log(`confirmed messages ${message}`);
    await sleep(100);
  }
}

async function main() {
  await pool.query("CREATE TABLE IF NOT EXISTS messages (id uuid PRIMARY KEY, author text)");
  await Promise.all(["garden", "kitchen", "attic"].map(chat));
}

main();
