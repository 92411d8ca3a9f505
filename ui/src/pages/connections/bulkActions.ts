import { deleteConnection, OPERATIONS, readConnection, testSaved, type Side } from "../../api/connections";
import type { BulkAction } from "../../components/bulk/BulkToolbar";
import { attempt, DONE, failed } from "../../components/bulk/outcome";
import { bulkText } from "../../text/bulk";
import { connectionText } from "../../text/connections";

const { effect, used } = connectionText.bulk;

const testOne = (side: Side, id: string) =>
  attempt(async () => {
    const { ok, step, message, findings } = await testSaved(side, id);
    const reason = message || findings?.map(({ text }) => text).join(" ");
    return ok ? DONE : failed(reason ? `${step}: ${reason}` : step);
  });

/** The server rejects deleting one that a workflow uses. */
const deleteOne = (side: Side, id: string) =>
  attempt(
    async () => {
      const { etag } = await readConnection(side, id);
      await deleteConnection(side, id, etag);
      return DONE;
    },
    ({ status }) => (status === 409 ? used : undefined),
  );

const bulkActionsOf = (side: Side): readonly BulkAction[] => [
  {
    verb: bulkText.verb.test,
    operation: OPERATIONS[side].testSaved,
    effect: effect.test,
    run: (id) => testOne(side, id),
  },
  {
    verb: bulkText.verb.delete,
    operation: OPERATIONS[side].delete,
    effect: effect.delete,
    danger: true,
    run: (id) => deleteOne(side, id),
  },
];

/** Bulk actions for sources and sinks. */
export const BULK_ACTIONS = { sources: bulkActionsOf("sources"), sinks: bulkActionsOf("sinks") } as const;
