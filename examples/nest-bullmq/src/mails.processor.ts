/** Pretends to send mails. The server of busy.example accepts only the second attempt. */
import { setTimeout as sleep } from "node:timers/promises";
import { OnWorkerEvent, Processor, WorkerHost } from "@nestjs/bullmq";
import { Logger } from "@nestjs/common";
import { type Job, UnrecoverableError } from "bullmq";

export interface Mail {
  to: string;
}

@Processor("mails", { concurrency: 1 })
export class MailsProcessor extends WorkerHost {
  private readonly logger = new Logger("mails");

  async process({ data: { to }, attemptsMade }: Job<Mail>) {
    if (!to.includes("@")) throw new UnrecoverableError(`${to} is not an address`);
    if (to.endsWith("@busy.example") && attemptsMade === 0) throw new Error("the server is busy");
    this.logger.log(`sending to ${to}`);
    await sleep(2_000);
    return `sent to ${to}`;
  }

  @OnWorkerEvent("completed")
  onCompleted(job: Job<Mail>, result: string) {
    this.logger.log(`${job.name} completed in attempt ${job.attemptsMade}: ${result}`);
  }

  @OnWorkerEvent("failed")
  onFailed(job: Job<Mail> | undefined, error: Error) {
    this.logger.warn(`${job?.name} failed in attempt ${job?.attemptsMade}: ${error.message}`);
  }
}
