import type { Schemas } from "../api/client";

export type Disk = Schemas["DiskSpace"];

/** A disk needs attention below this fraction of free space, while there is still time to act. */
const MIN_FREE_FRACTION = 0.1;

/** The used fraction of a disk, from 0 to 1. */
export function usedFraction({ total_bytes, free_bytes }: Disk): number {
  return total_bytes === 0 ? 1 : Math.min(1, Math.max(0, 1 - free_bytes / total_bytes));
}

/** Whether a disk is nearly full. False if its usage is unknown. */
export function isNearlyFull(disk: Disk | null | undefined): disk is Disk {
  return disk != null && disk.free_bytes < disk.total_bytes * MIN_FREE_FRACTION;
}
