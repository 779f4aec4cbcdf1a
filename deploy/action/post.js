// Only JavaScript actions can have a post step. The work is done in steps.py.
const { spawnSync } = require("node:child_process");

const done = spawnSync("python3", ["-I", `${__dirname}/steps.py`, "post"], { stdio: "inherit" });
if (done.error) console.log(`::error::python3 is needed: ${done.error.message}`);
process.exit(done.status ?? 1);
