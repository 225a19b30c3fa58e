/** Provides the database under its class, and closes it last. */
import { Module, type OnApplicationShutdown } from "@nestjs/common";
import { open, Truba } from "truba";
import { MailsService } from "./mails.service";
import { SignupsController } from "./signups.controller";

@Module({
  providers: [{ provide: Truba, useFactory: () => open("./data", { shared: true }) }, MailsService],
  controllers: [SignupsController],
})
export class AppModule implements OnApplicationShutdown {
  constructor(private readonly db: Truba) {}

  async onApplicationShutdown() {
    await this.db.close();
  }
}
