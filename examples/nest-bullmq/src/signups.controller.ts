/** POST adds a mail and a delayed reminder, and GET shows the state of the mail. */
import { InjectQueue } from "@nestjs/bullmq";
import {
  BadRequestException,
  Body,
  Controller,
  Get,
  HttpCode,
  NotFoundException,
  Post,
  Query,
} from "@nestjs/common";
import type { Queue } from "bullmq";
import type { Mail } from "./mails.processor";

@Controller("signups")
export class SignupsController {
  constructor(
    @InjectQueue("mails") private readonly mails: Queue<Mail, string>,
    @InjectQueue("reminders") private readonly reminders: Queue<Mail>,
  ) {}

  @Post()
  @HttpCode(202)
  async signUp(@Body("email") email: unknown) {
    if (typeof email !== "string") throw new BadRequestException("email must be text");
    await this.reminders.add("first-steps", { to: email });
    const job = await this.mails.add("welcome", { to: email });
    return { task: job.id };
  }

  @Get()
  async result(@Query("task") id = "") {
    const job = await this.mails.getJob(id);
    if (job === undefined) throw new NotFoundException();
    return { state: await job.getState(), result: job.returnvalue ?? job.failedReason };
  }
}
