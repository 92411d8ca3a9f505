import { expect, test } from "vitest";
import { Problem } from "../../api/problem";
import { attempt, DONE } from "./outcome";

const refused = (status: number, detail = "") =>
  attempt(
    () => Promise.reject(new Problem(status, { detail })),
    (problem) => (problem.status === 409 ? "used" : undefined),
  );

test("D16: expected errors are skipped and others fail, each with a reason", async () => {
  expect(await attempt(() => Promise.resolve(DONE))).toEqual(DONE);
  expect(await refused(409, "sink `a` is used by `b`")).toEqual({ came: "skipped", why: "used" });
  expect(await refused(404)).toEqual({ came: "skipped", why: "already deleted" });
  expect(await refused(412)).toEqual({ came: "skipped", why: "modified by another user" });
  expect(await refused(500, "disk full")).toEqual({ came: "failed", why: "disk full" });
  expect(await refused(500)).toEqual({ came: "failed", why: "unknown reason" });
});

test("reports the specific validation error", async () => {
  const fieldErrors = [{ pointer: "/tags", message: "at most 20", warning: false }];
  const problem = new Problem(422, { detail: "1 value is invalid", errors: fieldErrors });
  expect(await attempt(() => Promise.reject(problem))).toEqual({ came: "failed", why: "at most 20" });
});

test("aborts when the session has expired", async () => {
  await expect(refused(401)).rejects.toMatchObject({ status: 401 });
});
