import { expect, test } from "vitest";
import { notificationBody } from "./notification";

test("keeps secrets, removes cleared fields and applies edits", () => {
  const before = { smtp_host: "mail", smtp_user: "ann", slack_webhook: { $secret: "set" }, smtp_ssl: true };
  const draft = notificationBody(before, { smtp_user: "", smtp_port: "25", smtp_ssl: false });
  expect(JSON.parse(draft)).toEqual({
    value: { smtp_host: "mail", slack_webhook: { $secret: "set" }, smtp_port: "25" },
  });
});
