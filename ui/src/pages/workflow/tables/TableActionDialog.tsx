import { notifications } from "@mantine/notifications";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { markRepaired, startVerification, tablesKey } from "../../../api/tables";
import { resnapshot } from "../../../api/workflows";
import { Confirm } from "../../../components/Confirm";
import { tablesText } from "../../../text/tables";
import { ConfirmAction } from "../../../components/ConfirmAction";

/** The API operation that each action requires. */
export const OPERATIONS = {
  verify: "startVerification",
  repair: "startVerification",
  snapshot: "takeSnapshot",
  markRepaired: "markTablesRepaired",
} as const;

/** An action on one table, or on all tables. */
export interface TableAction {
  readonly kind: keyof typeof OPERATIONS;
  readonly table?: string;
}

function perform(workflow: string, { kind, table }: TableAction): Promise<unknown> {
  const tables = table === undefined ? [] : [table];
  if (kind === "snapshot") return resnapshot(workflow, tables);
  if (kind === "markRepaired") return markRepaired(workflow, tables);
  return startVerification(workflow, tables, kind === "repair");
}

/** Explains and confirms an action. */
export function TableActionDialog({
  workflow,
  action,
  onClose,
}: {
  workflow: string;
  action: TableAction;
  onClose: () => void;
}) {
  const text = tablesText.actions[action.kind];
  const client = useQueryClient();
  const start = useMutation({
    mutationFn: () => perform(workflow, action),
    onSuccess: async () => {
      notifications.show({ message: text.done });
      onClose();
      await client.invalidateQueries({ queryKey: tablesKey(workflow) });
    },
  });
  const dialog = {
    title: text.title(action.table),
    submit: text.label,
    pending: start.isPending,
    error: start.error,
    onConfirm: () => start.mutate(),
    onClose,
  };

  if (action.kind === "snapshot" || action.kind === "repair")
    return <ConfirmAction {...dialog} workflow={workflow} action={action.kind} />;
  return <Confirm {...dialog}>{tablesText.actions[action.kind].effect}</Confirm>;
}
