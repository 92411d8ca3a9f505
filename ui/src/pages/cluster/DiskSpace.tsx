import { Badge, Progress, Stack, Text } from "@mantine/core";
import { bytes } from "../../format/numbers";
import { isNearlyFull, usedFraction, type Disk } from "../../status/disk";
import { cluster as strings } from "../../text/cluster";

/** A node's free disk space, as text and as a bar. */
export function DiskSpace({ disk }: { disk: Disk | null | undefined }) {
  if (disk == null) return "–";
  const nearlyFull = isNearlyFull(disk);
  return (
    <Stack gap={4} maw={190}>
      <Text span size="sm">
        {strings.freeSpace(bytes(disk.free_bytes), bytes(disk.total_bytes))}
      </Text>
      <div aria-hidden>
        <Progress size="sm" value={usedFraction(disk) * 100} color={nearlyFull ? "red" : "teal"} />
      </div>
      {nearlyFull && (
        <Badge variant="outline" tt="none" color="red" leftSection={<span aria-hidden>◆</span>}>
          {strings.nearlyFull}
        </Badge>
      )}
    </Stack>
  );
}
