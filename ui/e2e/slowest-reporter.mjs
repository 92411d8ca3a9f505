// A reporter for `node --test` that lists the slowest tests.
export default async function* reportSlowest(events) {
  const tests = [];
  for await (const { type, data } of events) {
    if (["test:pass", "test:fail"].includes(type) && data.nesting === 0)
      tests.push({ name: data.name, seconds: data.details.duration_ms / 1000 });
  }

  tests.sort((left, right) => right.seconds - left.seconds);
  yield "=== slowest browser tests\n";
  for (const { name, seconds } of tests.slice(0, 10)) yield `${seconds.toFixed().padStart(5)} s  ${name}\n`;
}
