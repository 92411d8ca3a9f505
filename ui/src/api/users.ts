import { queryOptions } from "@tanstack/react-query";
import { api, data, csrfHeader, versioned, type Schemas } from "./client";

export type User = Schemas["UserView"];
export type UserUpdate = Schemas["UserChange"];
export type Role = Schemas["RoleName"];
export type Token = Schemas["TokenView"];
export type Session = Schemas["SessionView"];

/** An API area that a token can be limited to. */
export type Scope = NonNullable<Schemas["NewToken"]["scopes"]>[number];

/** Ordered from least to most privileged. */
export const ROLES: readonly Role[] = ["Viewer", "Editor", "Administrator"];

/** The roles that a user with this role can assign to a token. */
export function rolesUpTo(ownRole: Role): readonly Role[] {
  return ROLES.slice(0, ROLES.indexOf(ownRole) + 1);
}

/** Users per page. */
export const PAGE_SIZE = 50;

export const userListQuery = (query: { page: number; search?: string | undefined }) =>
  queryOptions({
    queryKey: ["users", query],
    queryFn: () => {
      const { page, search } = query;
      const params = { page, limit: PAGE_SIZE, ...(search ? { search } : {}) };
      return data(api.GET("/api/users", { params: { query: params } }));
    },
    placeholderData: (before) => before,
  });

/** A user, with the ETag that updates are based on. */
export const userQuery = (id: string) =>
  queryOptions({
    queryKey: ["user", id],
    queryFn: () => versioned(api.GET("/api/users/{id}", { params: { path: { id } } })),
    staleTime: 0,
    gcTime: 0,
    // An open form keeps its initial data.
    refetchOnWindowFocus: false,
  });

export const tokensQuery = queryOptions({
  queryKey: ["tokens"],
  queryFn: () => data(api.GET("/api/tokens")),
});

export const createUser = (body: Schemas["NewUser"]) =>
  data(api.POST("/api/users", { params: csrfHeader, body }));

const conditionalParams = (id: string, etag: string) => ({
  path: { id },
  header: { "If-Match": etag, "X-CSRF-Token": "" },
});

export const updateUser = (id: string, etag: string, body: UserUpdate) =>
  data(api.PUT("/api/users/{id}", { params: conditionalParams(id, etag), body }));

export const deleteUser = (id: string, etag: string) =>
  data(api.DELETE("/api/users/{id}", { params: conditionalParams(id, etag) }));

export const resetPassword = (id: string, password: string) =>
  data(
    api.PUT("/api/users/{id}/password", { params: { ...csrfHeader, path: { id } }, body: { new: password } }),
  );

export const changePassword = (body: Schemas["PasswordChange"]) =>
  data(api.PUT("/api/me/password", { params: csrfHeader, body }));

export const logOutEverywhere = () => data(api.POST("/api/logout-everywhere", { params: csrfHeader }));

export const sessionsQuery = queryOptions({
  queryKey: ["sessions"],
  queryFn: () => data(api.GET("/api/sessions")),
});

export const endSession = (id: string) =>
  data(api.DELETE("/api/sessions/{id}", { params: { ...csrfHeader, path: { id } } }));

export const createToken = (body: Schemas["NewToken"]) =>
  data(api.POST("/api/tokens", { params: csrfHeader, body }));

export const revokeToken = (id: string) =>
  data(api.DELETE("/api/tokens/{id}", { params: { ...csrfHeader, path: { id } } }));
