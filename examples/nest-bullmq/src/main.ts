/** Starts the application. The shutdown hooks let running jobs finish at SIGTERM or SIGINT. */
// This import comes first, because `registerQueue` picks its class when a module is loaded.
import "./truba.module";
import { NestFactory } from "@nestjs/core";
import { AppModule } from "./app.module";

async function main() {
  const app = await NestFactory.create(AppModule);
  app.enableShutdownHooks();
  await app.listen(process.env.PORT ?? 3000, "127.0.0.1");
}

void main();
