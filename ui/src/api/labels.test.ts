import { expect, test, vi } from "vitest";
import { changeTags, favoritesQuery, setFavorite } from "./labels";

/** Mocks the server with a sequence of responses. */
function responses(...all: [status: number, body: string | null][]) {
  const requests: string[] = [];
  vi.stubGlobal("fetch", async (request: Request) => {
    const { method, headers, url } = request;
    requests.push(
      [method, new URL(url).pathname, headers.get("If-Match"), await request.text()].join(" ").trim(),
    );
    const [status, body] = all.shift() ?? [500, "{}"];
    return new Response(body, { status, headers: { "Content-Type": "application/json", etag: '"4"' } });
  });
  return requests;
}

test("tags are saved on top of the latest version without changing any digit (D13)", async () => {
  const requests = responses(
    [200, '{"id": "out", "tags": ["eu"], "config": {"big": 9007199254740993}}'],
    [200, "{}"],
  );
  expect(await changeTags("sinks", "out", { add: ["billing"], remove: [] })).toBe(true);
  expect(requests[1]).toContain('PUT /api/sinks/out "4"');
  expect(requests[1]?.replaceAll(/\s+/g, "")).toContain(
    '"tags":["eu","billing"],"config":{"big":9007199254740993}',
  );
});

test("unchanged tags are not saved again", async () => {
  const requests = responses([200, '{"id": "orders", "tags": ["eu"]}']);
  expect(await changeTags("workflows", "orders", { add: ["eu"], remove: ["us"] })).toBe(false);
  expect(requests).toHaveLength(1);
});

test("a node without support for favorites has none", async () => {
  responses([404, '{"status": 404}']);
  const fetchFavorites = favoritesQuery.queryFn as () => Promise<unknown>;
  expect(await fetchFavorites()).toEqual({ workflows: [], sources: [], sinks: [] });
});

test("adds and removes a favorite", async () => {
  const requests = responses([204, null], [204, null]);
  await setFavorite("sinks", "out", true);
  await setFavorite("sinks", "out", false);
  expect(requests).toEqual(["PUT /api/me/favourites/sinks/out", "DELETE /api/me/favourites/sinks/out"]);
});
