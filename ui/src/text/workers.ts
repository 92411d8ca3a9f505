/** Strings for the notice that nothing can run workflows. */
export const noWorkerText = {
  title: "No worker is available to run workflows",
  remedy:
    "You can build and publish workflows, but not start them. Restart this node with `--mode=standalone`, or add a node with `--mode=worker`.",
} as const;
