import { Card, Group, SimpleGrid, Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import type { ReactNode } from "react";
import { clusterQuery } from "../../api/cluster";
import { historyQuery, type Range } from "../../api/history";
import type { Judged } from "../../app/verdicts";
import { bytes, count, rate } from "../../format/numbers";
import { span } from "../../format/time";
import { begun, rates } from "../../history/curves";
import { Spark } from "../../history/Spark";
import { LinkAnchor } from "../../parts/LinkAnchor";
import { dashboardText } from "../../text/dashboard";
import { byRoom, sums } from "./order";

const words = dashboardText.numbers;

/** What moves, waits and fails in all, with how it was over the last hours. */
export function Numbers({ judged, range }: { judged: readonly Judged[]; range: Range }) {
  const { data: history } = useQuery({ ...historyQuery({}, range), select: begun });
  const { data: cluster } = useQuery(clusterQuery);
  const now = sums(judged);
  const [fullest] = byRoom(cluster?.members ?? []);
  const line = (of: "waiting" | "dead_letters" | "lag_ms") =>
    history?.whole[of].map((value) => value ?? null);
  return (
    <SimpleGrid cols={{ base: 2, md: 4 }} spacing="xs" component="section" aria-label={words.title}>
      <Figure
        name={words.in}
        value={rate(now.inRate)}
        values={history && rates(history, history.whole.taken)}
      >
        {words.out(rate(now.outRate))}
      </Figure>
      <Figure name={words.waiting} value={count(now.waiting)} values={line("waiting")}>
        {now.oldestMs === undefined ? words.nothingOld : words.oldest(span(now.oldestMs))}
      </Figure>
      <Figure name={words.dead} value={count(now.dead)} values={line("dead_letters")}>
        <LinkAnchor to="/dead-letters" size="xs">
          {words.look}
        </LinkAnchor>
      </Figure>
      <Figure
        name={words.disk}
        value={fullest ? bytes(fullest.disk.free_bytes) : "–"}
        values={history?.whole.free_bytes?.map((value) => value ?? null)}
      >
        {fullest && words.of(bytes(fullest.disk.total_bytes), fullest.name)}
      </Figure>
    </SimpleGrid>
  );
}

function Figure({
  name,
  value,
  values,
  children,
}: {
  name: string;
  value: string;
  values: readonly (number | null)[] | undefined;
  children: ReactNode;
}) {
  return (
    <Card withBorder p="sm" data-number={name}>
      <Text size="xs" c="dimmed">
        {name}
      </Text>
      <Group justify="space-between" wrap="nowrap" gap="sm">
        <Text fw={600} fz={22} lh={1.3} style={{ whiteSpace: "nowrap" }}>
          {value}
        </Text>
        <div style={{ flex: 1, minWidth: 0, maxWidth: 140 }}>{values && <Spark values={values} />}</div>
      </Group>
      <Text size="xs" c="dimmed" component="div" truncate>
        {children}
      </Text>
    </Card>
  );
}
