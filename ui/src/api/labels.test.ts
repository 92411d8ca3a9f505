import { expect, test, vi } from "vitest";
import { changeTags, favoritesQuery, setFavorite } from "./labels";

/** Mocks the server with a sequence of responses. */
function answers(...all: [status: number, body: string | null][]) {
  const asked: string[] = [];
  vi.stubGlobal("fetch", async (request: Request) => {
    const { method, headers, url } = request;
    asked.push(
      [method, new URL(url).pathname, headers.get("If-Match"), await request.text()].join(" ").trim(),
    );
    const [status, body] = all.shift() ?? [500, "{}"];
    return new Response(body, { status, headers: { "Content-Type": "application/json", etag: '"4"' } });
  });
  return asked;
}

test("tags are saved on top of the latest version without changing any digit (D13)", async () => {
  const asked = answers(
    [200, '{"id": "out", "tags": ["eu"], "config": {"big": 9007199254740993}}'],
    [200, "{}"],
  );
  expect(await changeTags("sinks", "out", { add: ["billing"], remove: [] })).toBe(true);
  expect(asked[1]).toContain('PUT /api/sinks/out "4"');
  expect(asked[1]?.replaceAll(/\s+/g, "")).toContain(
    '"tags":["eu","billing"],"config":{"big":9007199254740993}',
  );
});

test("unchanged tags are not saved again", async () => {
  const asked = answers([200, '{"id": "orders", "tags": ["eu"]}']);
  expect(await changeTags("workflows", "orders", { add: ["eu"], remove: ["us"] })).toBe(false);
  expect(asked).toHaveLength(1);
});

test("a node without support for favorites has none", async () => {
  answers([404, '{"status": 404}']);
  const ask = favoritesQuery.queryFn as () => Promise<unknown>;
  expect(await ask()).toEqual({ workflows: [], sources: [], sinks: [] });
});

test("adds and removes a favorite", async () => {
  const asked = answers([204, null], [204, null]);
  await setFavorite("sinks", "out", true);
  await setFavorite("sinks", "out", false);
  expect(asked).toEqual(["PUT /api/me/favourites/sinks/out", "DELETE /api/me/favourites/sinks/out"]);
});
