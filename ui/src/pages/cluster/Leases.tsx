import { Button, Group, Text } from "@mantine/core";
import { useQuery, type UseQueryResult } from "@tanstack/react-query";
import { useNavigate, useSearch } from "@tanstack/react-router";
import { leasesQuery } from "../../api/cluster";
import type { Schemas } from "../../api/client";
import { Empty } from "../../components/Empty";
import { WorkflowLink } from "../../components/WorkflowLink";
import { Loaded } from "../../components/Loaded";
import { StackTable, type Column } from "../../components/StackTable";
import { Timestamp } from "../../components/Time";
import { cluster as strings } from "../../text/cluster";

type Workflow = Schemas["WorkflowView"];

/** Leases per page. */
const PAGE = 50;

const COLUMNS: readonly Column<Workflow>[] = [
  {
    key: "workflow",
    label: strings.workflow,
    cell: (workflow) => <WorkflowLink id={workflow.id} fw={600} size="sm" />,
  },
  {
    key: "owner",
    label: strings.owner,
    cell: (workflow) => workflow.owner ?? workflow.owner_id ?? strings.noOwner,
  },
  { key: "epoch", label: strings.epoch, alignEnd: true, cell: (workflow) => workflow.epoch ?? "–" },
  { key: "until", label: strings.expires, cell: (workflow) => <Timestamp ms={workflow.lease_until} /> },
];

interface Props {
  hideError: <T>(query: T & { data: unknown; error: unknown }) => T;
}

/** Each workflow's owner and lease expiry. */
export function Leases({ hideError }: Props) {
  const { leases: page = 1 } = useSearch({ from: "/inside/cluster" });
  const navigate = useNavigate();
  const query: UseQueryResult<{ data: Workflow[]; total: number }> = useQuery(leasesQuery(page, PAGE));
  const goToPage = (to: number) =>
    void navigate({ to: "/cluster", search: to > 1 ? { leases: to } : {}, resetScroll: false });
  return (
    <Loaded query={hideError(query)}>
      {(list) => {
        const pages = Math.max(1, Math.ceil(list.total / PAGE));
        return list.total === 0 ? (
          <Empty title={strings.noLeases} />
        ) : (
          <>
            <StackTable
              label={strings.leases}
              rows={list.data}
              columns={COLUMNS}
              rowKey={(workflow) => workflow.id}
            />
            {pages > 1 && (
              <Group gap="xs">
                {page > 1 && (
                  <Button size="xs" variant="default" onClick={() => goToPage(page - 1)}>
                    {strings.previousPage}
                  </Button>
                )}
                <Text size="sm">{strings.page(page, pages)}</Text>
                {page < pages && (
                  <Button size="xs" variant="default" onClick={() => goToPage(page + 1)}>
                    {strings.nextPage}
                  </Button>
                )}
              </Group>
            )}
          </>
        );
      }}
    </Loaded>
  );
}
