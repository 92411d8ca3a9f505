import { ActionIcon, Group, Menu, Stack, Text } from "@mantine/core";
import { IconDots } from "@tabler/icons-react";
import { useNavigate } from "@tanstack/react-router";
import { memo, useState } from "react";
import type { Workflow } from "../../api/workflows";
import { useJudged, type Judged } from "../../app/verdicts";
import type { NarrowSearch } from "../../forms/list-search";
import { ActionItem, DANGER } from "../../parts/Action";
import { count, rate } from "../../format/numbers";
import { Failure } from "../../parts/Failure";
import { Labelled } from "../../parts/labels/Labelled";
import { Said } from "../../parts/Said";
import type { Picked } from "../../parts/selection/picked";
import { boxes } from "../../parts/selection/Selecting";
import { StackTable, type Column } from "../../parts/StackTable";
import { Ago } from "../../parts/Time";
import { waitingMessages } from "../../status/states";
import { WorkflowName } from "../../status/WorkflowName";
import { text as base } from "../../text/en";
import { workflowText as text } from "../../text/workflows";
import { DeleteDialog } from "./DeleteDialog";
import { useExport } from "./export";
import { StartStop } from "./StartStop";
import { versionWords } from "./versionWords";

const nameOf = ({ workflow }: Judged<Workflow>) => workflow.id;

interface Props {
  workflows: readonly Workflow[];
  /** The active filters. */
  within: NarrowSearch;
  picked: Picked;
  pick: (picked: Picked) => void;
}

/** The rows of the list. */
export function WorkflowRows({ workflows, within, picked, pick }: Props) {
  const judged = useJudged(workflows);
  return (
    <StackTable
      label={base.nav.workflows}
      rows={judged}
      columns={[boxes({ nameOf, picked, pick }), names(within), ...COLUMNS]}
      rowKey={nameOf}
    />
  );
}

const statusOf = ({ pulse, workflow }: Judged<Workflow>) => pulse?.status ?? workflow.status;

const names = (within: NarrowSearch): Column<Judged<Workflow>> => ({
  key: "id",
  label: text.column.id,
  cell: (each) => (
    <Labelled kind="workflows" row={each.workflow} within={within}>
      <Name {...each} />
    </Labelled>
  ),
});

const COLUMNS: readonly Column<Judged<Workflow>>[] = [
  {
    key: "version",
    label: text.column.version,
    width: 120,
    cell: (each) => versionWords(each.workflow.version, statusOf(each)?.version, each.workflow.active),
  },
  {
    key: "owner",
    label: text.column.owner,
    width: 110,
    cell: ({ workflow }) => workflow.owner ?? workflow.owner_id ?? "–",
  },
  { key: "rate", label: text.column.rate, end: true, width: 90, cell: ({ pulse }) => rate(pulse?.inRate) },
  {
    key: "waiting",
    label: text.column.waiting,
    end: true,
    width: 90,
    cell: (each) => {
      const status = statusOf(each);
      return count(status ? waitingMessages(status) : null);
    },
  },
  {
    key: "changed",
    label: text.column.changed,
    width: 130,
    cell: ({ workflow }) => (
      <>
        <Ago ms={workflow.changed_at} />{" "}
        {workflow.changed_by && (
          <span style={{ display: "inline-block", overflowWrap: "anywhere" }}>
            {text.column.by(workflow.changed_by)}
          </span>
        )}
      </>
    ),
  },
  {
    key: "actions",
    label: text.column.actions,
    quiet: true,
    end: true,
    width: 120,
    cell: ({ workflow }) => <Actions workflow={workflow} />,
  },
];

function Name({ workflow, verdict }: Judged<Workflow>) {
  return (
    <Stack gap={2}>
      <WorkflowName id={workflow.id} standing={verdict.standing} />
      {verdict.detail && (
        <Text size="sm" c="dimmed" style={{ overflowWrap: "anywhere" }}>
          <Said>{verdict.detail}</Said>
        </Text>
      )}
    </Stack>
  );
}

/** Memoized separately from the metrics, which update twice a second. */
const Actions = memo(function Actions({ workflow }: { workflow: Workflow }) {
  const [deleting, setDeleting] = useState<Workflow>();
  const download = useExport(workflow.id);
  const navigate = useNavigate();
  return (
    <>
      <Group gap={4} justify="flex-end" wrap="nowrap">
        <StartStop workflow={workflow} size="xs" />
        <Menu position="bottom-end">
          <Menu.Target>
            <ActionIcon variant="subtle" color="gray" size="md" aria-label={text.more(workflow.id)}>
              <IconDots size={16} />
            </ActionIcon>
          </Menu.Target>
          <Menu.Dropdown>
            <Menu.Item
              onClick={() => void navigate({ to: "/workflows/$id/edit", params: { id: workflow.id } })}
            >
              {base.action.edit}
            </Menu.Item>
            <ActionItem operation="exportBundle" role="Viewer" onClick={() => download.mutate()}>
              {text.export}
            </ActionItem>
            <ActionItem operation="deleteWorkflow" color={DANGER} onClick={() => setDeleting(workflow)}>
              {base.action.delete}
            </ActionItem>
          </Menu.Dropdown>
        </Menu>
      </Group>
      {download.error && <Failure error={download.error} />}
      {deleting && (
        <DeleteDialog
          workflow={deleting}
          onDone={() => setDeleting(undefined)}
          onClose={() => setDeleting(undefined)}
        />
      )}
    </>
  );
});
