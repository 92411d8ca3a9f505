/** Strings for the endpoints of push sources and their test messages. */
export const endpointText = {
  title: "Send messages",
  titleFor: (source: string) => `Send messages to ${source}`,
  url: "URL",
  path: "Path for gRPC calls",
  curl: "Using curl",
  grpcurl: "Using grpcurl",
  body: "Test message",
  secret: "Source secret",
  secretHint: "This source requires a secret. It is used for this message only and is not stored.",
  secretMissing: "Enter the source's secret to send a test message.",
  send: "Send test message",
  stopped: "The workflow is stopped and rejects messages until you start it.",
  accepted: (id: string) => `Accepted as ${id} at the workflow's acknowledgment level.`,
  noPort: "This node has no gRPC listener. It accepts test messages, but not gRPC calls.",
} as const;
