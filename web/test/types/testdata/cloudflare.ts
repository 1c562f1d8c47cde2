import { connect, HyrouteObject, type MessageAt } from "hyroute/cloudflare";
import { same } from "./same";
import type { App } from "./schema";

export class Doubler extends HyrouteObject<unknown, App, "doubler"> {
  async onMessage(message: MessageAt<App, "doubler">) {
    message.reply("42"); // TS2345
    this.send("hyperty://localhost/render", 1); // TS2345
    const { value } = await this.request("hyperty://localhost/doubler", 1);
    same<typeof value, number>(true);
    (await this.runtime()).queue("mail").send(1); // TS2345
  }
}

(await connect<App>("localhost")).topic("news").publish(1); // TS2345
