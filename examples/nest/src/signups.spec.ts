import { Test } from "@nestjs/testing";
import { open, Truba } from "truba";
import { AppModule } from "./app.module";
import { SignupsController } from "./signups.controller";

test("a signup sends a mail", async () => {
  const app = await Test.createTestingModule({ imports: [AppModule] })
    .overrideProvider(Truba)
    .useFactory({ factory: () => open({ memory: true }) })
    .compile();
  await app.init();
  try {
    const signups = app.get(SignupsController);
    const { task } = await signups.signUp("ann@example.com");
    expect(await signups.result(task)).toEqual({ result: "sent to ann@example.com" });
  } finally {
    await app.close();
  }
});
