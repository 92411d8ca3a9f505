import { Anchor, Button, Stack, Text, Title } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { Link } from "@tanstack/react-router";
import { memo, type ReactNode } from "react";
import { overviewQuery, type Brief } from "../../api/overview";
import { useMay } from "../../app/session";
import { useJudged, type Judged } from "../../app/verdicts";
import { count } from "../../format/numbers";
import { usePast } from "../../history/Past";
import { Empty } from "../../parts/Empty";
import { Loaded } from "../../parts/Loaded";
import { Page } from "../../parts/Page";
import { dashboardText } from "../../text/dashboard";
import { text } from "../../text/en";
import { Calm } from "./Calm";
import { ClusterLine, Disks, Stranded } from "./Fleet";
import { Lately } from "./Lately";
import { Numbers } from "./Numbers";
import { grouped } from "./order";
import { Sentence } from "./Sentence";
import { VerdictCard } from "./VerdictCard";

/** Maximum workflows shown per group. Those that need attention get the higher limit. */
const SHOWN = { attention: 200, calm: 50 };

/** A one-line summary of each workflow, with problems first. */
export function DashboardPage() {
  const query = useQuery(overviewQuery);
  return (
    <Page title={text.nav.dashboard}>
      <Loaded query={query}>{({ data }) => <Verdicts workflows={data} />}</Loaded>
    </Page>
  );
}

function Verdicts({ workflows }: { workflows: readonly Brief[] }) {
  const judged = useJudged(workflows);
  const { range } = usePast("12h");
  if (judged.length === 0)
    return (
      <>
        <Nodes />
        <First />
      </>
    );
  const { attention, inOrder, notRunning } = grouped(judged);
  return (
    <>
      <Text fw={600} size="lg" role="status" data-testid="summary">
        {dashboardText.summary(attention.length, judged.length)}
      </Text>
      <Sentence attention={attention} all={judged} />
      <Nodes />
      <Numbers judged={judged} range={range} />
      <Section title={dashboardText.attention} judged={attention} limit={SHOWN.attention}>
        {(shown) => shown.map((each) => <VerdictCard key={each.workflow.id} {...each} />)}
      </Section>
      <Lately />
      {[[dashboardText.inOrder, inOrder] as const, [dashboardText.notRunning, notRunning] as const].map(
        ([title, calm]) => (
          <Section key={title} title={title} judged={calm} limit={SHOWN.calm}>
            {(shown) => <Calm title={title} judged={shown} />}
          </Section>
        ),
      )}
    </>
  );
}

/** Cluster status and node-level problems. */
const Nodes = memo(function Nodes() {
  return (
    <>
      <ClusterLine />
      <Stranded />
      <Disks />
    </>
  );
});

function Section({
  title,
  judged,
  limit,
  children,
}: {
  title: string;
  judged: readonly Judged[];
  limit: number;
  children: (shown: readonly Judged[]) => ReactNode;
}) {
  if (judged.length === 0) return null;
  const hidden = judged.length - limit;
  return (
    <Stack gap="xs" component="section" aria-label={title}>
      <Title order={2}>{title}</Title>
      {children(judged.slice(0, limit))}
      {hidden > 0 && (
        <Anchor component={Link} to="/workflows" size="sm">
          {dashboardText.more(count(hidden))}
        </Anchor>
      )}
    </Stack>
  );
}

/** The empty state before the first workflow exists. */
function First() {
  const may = useMay();
  const words = dashboardText.empty;
  const title = text.state.none(words.what);
  if (!may("createWorkflow"))
    return (
      <Empty title={title}>
        {words.hint} {words.denied}
      </Empty>
    );
  return (
    <Empty
      title={title}
      action={
        <Button component={Link} to="/workflows">
          {words.action}
        </Button>
      }
    >
      {words.hint}
    </Empty>
  );
}
