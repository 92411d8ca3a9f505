import { Text } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { memo, type ReactNode } from "react";
import { versionsQuery, type LoadedWorkflow } from "../../api/workflows";
import { useLive } from "../../app/live";
import { count, rate } from "../../format/numbers";
import { Disclosure } from "../../components/Disclosure";
import { Ago, Timestamp } from "../../components/Time";
import { workflowText } from "../../text/workflows";
import { BufferFact } from "./BufferFact";
import classes from "./live.module.css";

const text = workflowText.facts;

/** A workflow's versions and current load. Its lease and other internals are under "Details". */
export function Facts({ loaded }: { loaded: LoadedWorkflow }) {
  const { view } = loaded;
  const metrics = useLive((live) => live.metricsByWorkflow[view.id]);
  const status = metrics?.status ?? view.status;
  const { data: versions } = useQuery(versionsQuery(view.id));
  const saved = versions?.data.find((item) => item.version === view.version);
  const liveVersion = view.active ? status?.version : undefined;
  const facts: [string, ReactNode][] = [
    [text.live, liveVersion == null ? text.liveNone : `v${liveVersion}`],
    [
      text.saved,
      <>
        v{view.version} {saved && text.savedBy(saved.author)} {saved && <Ago ms={saved.saved_at} />}
      </>,
    ],
    [text.in, rate(metrics?.inRate)],
    [text.buffered, count(status?.buffered)],
    [text.buffer, <BufferFact key="buffer" loaded={loaded} />],
  ];
  const internals: [string, ReactNode][] = [
    [text.id, view.id],
    [text.owner, view.owner ?? view.owner_id ?? "–"],
    [text.epoch, view.epoch ?? "–"],
    [text.lease, <Timestamp key="lease" ms={view.lease_until} />],
    [text.reported, <Ago key="reported" ms={status?.at_ms} />],
  ];
  return (
    <section aria-label={text.title} className={classes["summary"]}>
      <FactList facts={facts} />
      {liveVersion != null && liveVersion !== view.version && (
        <Text size="sm" fw={600}>
          {text.differs}
        </Text>
      )}
      <Disclosure>
        <FactList facts={internals} />
      </Disclosure>
    </section>
  );
}

function FactList({ facts }: { facts: readonly [string, ReactNode][] }) {
  return (
    <dl className={classes["facts"]}>
      {facts.map(([name, value]) => (
        <Fact key={name} name={name}>
          {value}
        </Fact>
      ))}
    </dl>
  );
}

const Fact = memo(function Fact({ name, children }: { name: string; children: ReactNode }) {
  return (
    <div>
      <Text component="dt" size="xs" c="dimmed">
        {name}
      </Text>
      <Text component="dd" m={0} size="sm">
        {children}
      </Text>
    </div>
  );
});
