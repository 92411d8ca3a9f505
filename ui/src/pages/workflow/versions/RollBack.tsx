import { Alert, Button, Checkbox, Group, List, Modal, PasswordInput, Stack, Text } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { IconAlertTriangle } from "@tabler/icons-react";
import { keepPreviousData, useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useState } from "react";
import { NO_ORDERS } from "../../../api/previews";
import { asProblem } from "../../../api/problem";
import {
  rollBack,
  rollbackPreviewQuery,
  type NotRestored,
  type RollbackChange,
  type RollbackOptions,
} from "../../../api/versions";
import { Confirm } from "../../../components/Confirm";
import { Loaded } from "../../../components/Loaded";
import { ServerMessage } from "../../../components/ServerMessage";
import { Diff } from "../../../forms/Diff";
import { text as commonText } from "../../../text/en";
import { versionText as text } from "../../../text/versions";
import { printDocument } from "./compare";
import { WorkflowDiff } from "./VersionDiff";
import { EditPlanChoices } from "../../../components/EditPlanChoices";

interface Props {
  id: string;
  version: number;
  /** The state that the user reviewed. A rollback must not silently override a newer version. */
  etag: string;
  saved: number;
  active: boolean;
  onClose: () => void;
}

/** The queries that a rollback outdates, besides those of the workflow itself. */
const OUTDATED_QUERIES = ["workflows", "sources", "sinks", "connections"];

/** Saves an old version as a new one, with the sources, sinks and connections that the user selects. */
export function RollBack({ id, version, etag, saved, active, onClose }: Props) {
  const client = useQueryClient();
  const [choices, setChoices] = useState<Record<string, boolean>>({});
  const [secrets, setSecrets] = useState<Record<string, string>>({});
  const [orders, setOrders] = useState(NO_ORDERS);
  const preview = useQuery({
    ...rollbackPreviewQuery(id, version, etag, orders),
    staleTime: Infinity,
    placeholderData: keepPreviousData,
  });
  const isSelected = (change: RollbackChange) => choices[change.name] ?? !change.shared;

  const rollback = useMutation({
    mutationFn: () =>
      rollBack(id, version, etag, optionsOf(preview.data?.changes ?? [], isSelected, secrets), orders),
    // The entered secrets must not outlive the dialog.
    gcTime: 0,
    onSuccess: (workflow) => {
      if (workflow.rollback.not_restored.length > 0) return;
      notifications.show({ message: text.done(version) });
      onClose();
    },
    // Refresh on success and on failure, to show the current state.
    onSettled: () =>
      Promise.all([
        client.invalidateQueries({ queryKey: ["workflow", id], exact: true }),
        ...OUTDATED_QUERIES.map((key) => client.invalidateQueries({ queryKey: [key] })),
      ]),
  });

  const notRestored = rollback.data?.rollback.not_restored ?? [];
  if (notRestored.length > 0)
    return <PartialResult version={version} items={notRestored} onClose={onClose} />;

  const stale = rollback.error != null && asProblem(rollback.error).isConflict;
  return (
    <Confirm
      size="lg"
      title={text.title(id, version)}
      submit={text.rollback}
      pending={rollback.isPending}
      blocked={stale || !preview.data || preview.data.plan.refusal != null}
      error={stale ? undefined : rollback.error}
      onConfirm={() => rollback.mutate()}
      onClose={onClose}
    >
      {stale && (
        <Text fw={600} role="alert" data-testid="stale">
          {text.stale}
        </Text>
      )}
      <Text size="sm">{text.text(version, saved + 1)}</Text>
      <WorkflowDiff id={id} from={saved} to={version} />
      <Loaded query={preview}>
        {({ changes, notRestored }) => (
          <Stack gap="md">
            {changes.map((change) => (
              <Change
                key={change.name}
                change={change}
                isSelected={isSelected(change)}
                secrets={secrets}
                onSelect={(selected) => setChoices({ ...choices, [change.name]: selected })}
                onSecret={(name, value) => setSecrets({ ...secrets, [name]: value })}
              />
            ))}
            {notRestored.length > 0 && <NotRestoredList title={text.cannotRestore} items={notRestored} />}
          </Stack>
        )}
      </Loaded>
      {preview.data && <EditPlanChoices plan={preview.data.plan} orders={orders} onChange={setOrders} />}
      {active && <Text size="sm">{text.running}</Text>}
    </Confirm>
  );
}

function optionsOf(
  changes: readonly RollbackChange[],
  isSelected: (change: RollbackChange) => boolean,
  entered: Record<string, string>,
): Omit<RollbackOptions, "apply_to_backlog"> {
  const selected = changes.filter(isSelected);
  const shared = selected.some((change) => change.shared);
  // Without `shared`, the server leaves the shared ones alone anyway, and says who uses them.
  const kept = changes.filter((change) => !isSelected(change) && (shared || !change.shared));
  const names = selected.flatMap((change) => change.secrets.map((secret) => secret.name));
  const secrets = Object.entries(entered).filter(([name, value]) => value !== "" && names.includes(name));

  return { shared, keep: kept.map((change) => change.name), secrets: Object.fromEntries(secrets) };
}

function Change({
  change,
  isSelected,
  secrets,
  onSelect,
  onSecret,
}: {
  change: RollbackChange;
  isSelected: boolean;
  secrets: Record<string, string>;
  onSelect: (selected: boolean) => void;
  onSecret: (name: string, value: string) => void;
}) {
  const before = printDocument(change.before);
  const after = printDocument(change.after);
  return (
    <Stack gap="xs" data-part={change.name}>
      <Checkbox
        label={(before === "" ? text.recreate : text.restore)(change.kind, change.id)}
        description={change.shared ? text.shared(change.workflows) : undefined}
        checked={isSelected}
        styles={{ label: { fontWeight: 600, overflowWrap: "anywhere" } }}
        onChange={(event) => onSelect(event.currentTarget.checked)}
      />
      {before !== after && (
        <Diff before={before} after={after} label={text.changesIn(text.part(change.kind, change.id))} />
      )}
      {isSelected &&
        change.secrets.map((secret) => (
          <PasswordInput
            key={secret.name}
            label={text.secret(secret.option, change.kind, change.id)}
            description={<ServerMessage>{text.secretHint(secret.required, secret.reason)}</ServerMessage>}
            required={secret.required}
            autoComplete="new-password"
            value={secrets[secret.name] ?? ""}
            onChange={(event) => onSecret(secret.name, event.currentTarget.value)}
          />
        ))}
    </Stack>
  );
}

function NotRestoredList({ title, items }: { title: string; items: readonly NotRestored[] }) {
  return (
    <Alert color="yellow" icon={<IconAlertTriangle />} title={title} data-testid="not-restored">
      <List size="sm">
        {items.map((item) => (
          <List.Item key={item.name} style={{ overflowWrap: "anywhere" }}>
            <ServerMessage>{item.message}</ServerMessage>
          </List.Item>
        ))}
      </List>
    </Alert>
  );
}

/** Stays open until it is dismissed, because the workflow now differs from the chosen version. */
function PartialResult({
  version,
  items,
  onClose,
}: {
  version: number;
  items: readonly NotRestored[];
  onClose: () => void;
}) {
  return (
    <Modal
      opened
      size="lg"
      title={text.partlyDone(version)}
      closeButtonProps={{ "aria-label": commonText.action.close }}
      onClose={onClose}
    >
      <Stack gap="sm">
        <NotRestoredList title={text.notRestored} items={items} />
        <Group justify="flex-end">
          <Button onClick={onClose} data-autofocus>
            {text.dismiss}
          </Button>
        </Group>
      </Stack>
    </Modal>
  );
}
