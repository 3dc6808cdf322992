// What the JavaScript programs share. queues_test.go describes their arguments and their jobs.
const fs = require("node:fs");
const path = require("node:path");
const readline = require("node:readline");

const [mode, url] = process.argv.slice(2);
const folder = process.env.JOBS_FOLDER ?? "";

/** @param {string} name */
function isFirst(name) {
  if (fs.existsSync(path.join(folder, name))) return false;
  fs.writeFileSync(path.join(folder, name), "");
  return true;
}

/** @param {string} name */
async function perform(name) {
  if (name === "retry" && isFirst(name)) throw new Error("this job fails once");
  if (name === "killed" && isFirst(name)) process.kill(process.pid, "SIGKILL");
  fs.appendFileSync(path.join(folder, "runs"), `${name}\n`);
}

/** @param {string} name */
function optionsOf(name) {
  return { attempts: 3, backoff: 500, delay: name === "delay" ? 1000 : 0, removeOnComplete: true };
}

/**
 * @param {() => unknown} work
 * @param {(name: string) => Promise<unknown>} add
 */
async function run(work, add) {
  if (mode === "work") return work();
  for await (const name of readline.createInterface(process.stdin)) {
    await add(name).then(
      () => console.log("added", name),
      (error) => console.log("failed", name, String(error)),
    );
  }
  process.exit();
}

module.exports = { url, perform, optionsOf, run };
