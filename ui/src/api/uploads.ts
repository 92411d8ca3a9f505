import { keepPreviousData, queryOptions } from "@tanstack/react-query";
import { printExact, type JsonObject } from "../format/exact";
import { api, csrfHeader, data, rawBody, type Schemas } from "./client";

export type UploadedFile = Schemas["UploadedFile"];
export type UploadList = Schemas["UploadList"];
export type FilePreview = Schemas["FilePreview"];

/** The files on the node that answers, and whether it accepts more. */
export const uploadsQuery = queryOptions({
  queryKey: ["uploads"],
  queryFn: () => data(api.GET("/api/uploads")),
});

export const uploadFile = (file: File) =>
  data(
    api.POST("/api/uploads", {
      params: { query: { name: file.name }, ...csrfHeader },
      headers: { "Content-Type": "application/octet-stream" },
      body: file,
      bodySerializer: () => file,
    }),
  );

/** Deletes an upload. Without `force`, the node refuses if a source reads it. */
export const deleteUpload = (id: string, force: boolean) =>
  data(api.DELETE("/api/uploads/{id}", { params: { path: { id }, query: { force }, ...csrfHeader } }));

/** The table that a `file` source would read. The node reads the whole file, so this is never polled. */
export const previewQuery = (source: JsonObject) =>
  queryOptions({
    queryKey: ["file preview", source],
    queryFn: ({ signal }) =>
      data(api.POST("/api/uploads/preview", { params: csrfHeader, signal, ...rawBody(printExact(source)) })),
    placeholderData: keepPreviousData,
    staleTime: Infinity,
    gcTime: 0,
    retry: false,
  });
