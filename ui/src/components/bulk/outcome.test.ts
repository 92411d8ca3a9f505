import { expect, test } from "vitest";
import { Problem } from "../../api/problem";
import { attempt, DONE } from "./outcome";

const rejected = (status: number, detail = "") =>
  attempt(
    () => Promise.reject(new Problem(status, { detail })),
    (problem) => (problem.status === 409 ? "used" : undefined),
  );

test("D16: expected errors are skipped and others fail, each with a reason", async () => {
  expect(await attempt(() => Promise.resolve(DONE))).toEqual(DONE);
  expect(await rejected(409, "sink `a` is used by `b`")).toEqual({ status: "skipped", reason: "used" });
  expect(await rejected(404)).toEqual({ status: "skipped", reason: "already deleted" });
  expect(await rejected(412)).toEqual({ status: "skipped", reason: "modified by another user" });
  expect(await rejected(500, "disk full")).toEqual({ status: "failed", reason: "disk full" });
  expect(await rejected(500)).toEqual({ status: "failed", reason: "unknown reason" });
});

test("reports the specific validation error", async () => {
  const fieldErrors = [{ pointer: "/tags", message: "at most 20", warning: false }];
  const problem = new Problem(422, { detail: "1 value is invalid", errors: fieldErrors });
  expect(await attempt(() => Promise.reject(problem))).toEqual({ status: "failed", reason: "at most 20" });
});

test("aborts when the session has expired", async () => {
  await expect(rejected(401)).rejects.toMatchObject({ status: 401 });
});
