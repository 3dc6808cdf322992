// Bull.
const Queue = require("bull");
const { url, perform, optionsOf, run } = require("./jobs.js");

const queue = new Queue("letters", url, {
  settings: { lockDuration: 3000, stalledInterval: 2000 },
});

run(
  () => queue.process((job) => perform(job.data.name)),
  (name) => queue.add({ name }, optionsOf(name)),
);
