// Only an action in JavaScript has a step at the end of the job. The work is in steps.py.
const { spawnSync } = require("node:child_process");

const done = spawnSync("python3", ["-I", `${__dirname}/steps.py`, "main"], { stdio: "inherit" });
if (done.error) console.log(`::error::python3 is needed: ${done.error.message}`);
process.exit(done.status ?? 1);
