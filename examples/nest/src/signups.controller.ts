/** POST pushes a task, and GET waits for its result. */
import {
  BadRequestException,
  Body,
  Controller,
  Get,
  HttpCode,
  Inject,
  ParseIntPipe,
  Post,
  Query,
} from "@nestjs/common";
import { MailsService } from "./mails.service";

@Controller("signups")
export class SignupsController {
  constructor(@Inject(MailsService) private readonly mails: MailsService) {}

  @Post()
  @HttpCode(202)
  signUp(@Body("email") email: unknown) {
    if (typeof email !== "string") throw new BadRequestException("email must be text");
    return this.mails.queue.push({ to: email });
  }

  @Get()
  async result(@Query("task", ParseIntPipe) task: number) {
    return { result: await this.mails.queue.result(task) };
  }
}
