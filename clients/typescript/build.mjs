// Writes the folder dist. npm runs this when it packs the package, or installs it from a folder or a git URL.

import { execSync } from "node:child_process";
import { existsSync, writeFileSync } from "node:fs";
import { fileURLToPath } from "node:url";

/** Runs a command. Its output goes to standard error, because scripts read that of `npm pack`. @param {string} command */
function run(command) {
  execSync(command, { stdio: ["ignore", process.stderr, process.stderr] });
}

process.chdir(fileURLToPath(new URL(".", import.meta.url)));

// npm only links a folder, and installs nothing in it. Node.js then looks for express-session here, and not in the application.
if (!existsSync("node_modules/typescript") || !existsSync("node_modules/express-session")) {
  // These flags override the settings that the calling npm passes on.
  run("npm ci --prefix . --global=false --dry-run=false --include dev --include optional --ignore-scripts --no-audit --no-fund");
}
run("node node_modules/typescript/bin/tsc");
run("node node_modules/typescript/bin/tsc --project tsconfig.cjs.json");
writeFileSync("dist/cjs/package.json", "{}");
