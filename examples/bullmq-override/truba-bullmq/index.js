const { open } = require("truba");
const { withTruba } = require("truba/bullmq");

const db = open("./data", { shared: true });
const bullmq = withTruba(db);

// An ES module can import only the names that are assigned like this.
exports.db = db;
exports.Queue = bullmq.Queue;
exports.Worker = bullmq.Worker;
exports.QueueEvents = bullmq.QueueEvents;
exports.FlowProducer = bullmq.FlowProducer;
exports.Job = bullmq.Job;
exports.MetricsTime = bullmq.MetricsTime;
exports.UnrecoverableError = bullmq.UnrecoverableError;
exports.DelayedError = bullmq.DelayedError;
exports.WaitingError = bullmq.WaitingError;
exports.WaitingChildrenError = bullmq.WaitingChildrenError;
exports.RateLimitError = bullmq.RateLimitError;
