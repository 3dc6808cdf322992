// The streams adapter of socket.io. A job is an event that each other server gets.
const { createAdapter } = require("@socket.io/redis-streams-adapter");
const { Redis } = require("ioredis");
const { Server } = require("socket.io");
const { url, perform, run } = require("./jobs.js");

const server = new Server({ adapter: createAdapter(new Redis(url)) });

run(
  () => server.on("job", perform),
  async (name) => server.serverSideEmit("job", name),
);
