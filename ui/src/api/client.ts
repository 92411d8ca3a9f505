import createClient, { type Middleware } from "openapi-fetch";
import type { components, paths } from "./schema";
import { Problem, type ProblemBody } from "./problem";

export type Schemas = components["schemas"];

let csrf = "";

/** Sets the session's CSRF token, which every mutating request must send. */
export function setCsrf(token: string | null | undefined): void {
  csrf = token ?? "";
}

/** Adds the CSRF token to mutating requests. */
const csrfMiddleware: Middleware = {
  onRequest({ request }) {
    if (request.method !== "GET" && csrf !== "") request.headers.set("X-CSRF-Token", csrf);
    return request;
  },
};

const client = createClient<paths>({
  baseUrl: "/",
  fetch: async (request) => {
    try {
      return await fetch(request);
    } catch {
      throw Problem.unreachable();
    }
  },
});
client.use(csrfMiddleware);

/** The typed API client: `api.GET("/api/workflows", …)`. Unwrap responses with `data` or `versioned`. */
export const api = client;

interface ApiResponse<T> {
  data?: T;
  error?: unknown;
  response: Response;
}

/** Placeholder for the CSRF header, which `csrfMiddleware` fills in. */
export const csrfHeader = { header: { "X-CSRF-Token": "" } } as const;

/** Sends a request body verbatim, so that numbers keep full precision. */
export const rawBody = (text: string) => ({
  body: text as never,
  bodySerializer: (body: unknown) => body as string,
});

function toProblem(result: ApiResponse<unknown>): Problem {
  const body = result.error;
  const problemBody = typeof body === "object" && body !== null ? (body as Partial<ProblemBody>) : {};
  return new Problem(result.response.status, problemBody);
}

/** Returns the response body, or throws the API error. */
export async function data<T>(request: Promise<ApiResponse<T>>): Promise<T> {
  const result = await request;
  if (!result.response.ok) throw toProblem(result);
  return result.data as T;
}

/** Returns the response body and its ETag, for a conditional update. */
export async function versioned<T>(request: Promise<ApiResponse<T>>): Promise<{ document: T; etag: string }> {
  const result = await request;
  if (!result.response.ok) throw toProblem(result);
  return { document: result.data as T, etag: result.response.headers.get("etag") ?? "" };
}
