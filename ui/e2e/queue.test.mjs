// npm's `sqs-consumer` works off a queue, and the workflow's page shows what waits and what is in flight.
import assert from "node:assert/strict";
import { EventEmitter, once } from "node:events";
import { after, before, test } from "node:test";
import { SQSClient } from "@aws-sdk/client-sqs";
import { Consumer } from "sqs-consumer";
import { auditPage, completeSetup, launchBrowser, newPage, openPage } from "./fixtures/browser.mjs";
import { startNode } from "./fixtures/node.mjs";
import { postWebhook } from "./fixtures/seed-data.mjs";

const WORKFLOW = `edition: 2
id: orders
source: { type: webhook, path: orders, key_field: customer }
sink: { type: queue, name: orders, secret: the-secret }
`;

let node, browser, page;

before(async () => {
  node = await startNode({ workflows: { "orders.yaml": WORKFLOW } });
  browser = await launchBrowser();
  page = await newPage(browser, node);
  await completeSetup(page, node);
});

after(async () => {
  await browser?.close();
  await node?.stop();
});

test("a worker gets a key's messages in order, and a failed one again", async (t) => {
  await postWebhook(
    node,
    "orders",
    [1, 2, 3].map((version) => JSON.stringify({ customer: "a", version })),
  );

  const gate = new EventEmitter();
  const opened = once(gate, "open");
  const versions = [];
  const errors = [];
  const endpoint = `${node.url}/api/queues`;
  const consumer = Consumer.create({
    queueUrl: `${endpoint}/orders`,
    sqs: new SQSClient({
      endpoint,
      region: "any",
      credentials: { accessKeyId: "any", secretAccessKey: "the-secret" },
    }),
    batchSize: 10,
    visibilityTimeout: 600,
    terminateVisibilityTimeout: true,
    async handleMessage(message) {
      await opened;
      versions.push(JSON.parse(message.Body).version);
      if (versions.length === 1) throw new Error("the first attempt fails");
      return message;
    },
  });
  consumer.on("error", (error) => errors.push(error));
  consumer.start();
  t.after(() => consumer.stop({ abort: true }));

  await openPage(page, "/workflows/orders");
  await page.getByText("2 waiting, 1 in flight").waitFor();
  assert.deepEqual(await auditPage(page), []);

  gate.emit("open");
  await page.getByText("0 waiting, 0 in flight").waitFor();
  assert.deepEqual(versions, [1, 1, 2, 3]);
  assert.deepEqual(errors, []);
});
