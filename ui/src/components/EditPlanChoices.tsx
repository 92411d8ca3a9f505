import { Alert, Checkbox, Radio, Stack, Text } from "@mantine/core";
import { IconAlertTriangle } from "@tabler/icons-react";
import type { BacklogOrders, EditPlan } from "../api/previews";
import { confirmText as text } from "../text/confirm";
import { ServerMessage } from "./ServerMessage";

interface Props {
  plan: EditPlan;
  orders: BacklogOrders;
  onChange: (orders: BacklogOrders) => void;
}

/** No sink has this ID. */
const DISCARD = " ";

/** Says what a new version does to the backlog, and offers what the user can order for it. */
export function EditPlanChoices({ plan, orders, onChange }: Props) {
  const { backlog, refusal, effects, removed_sinks: removed } = plan;
  if (plan.checked && !backlog && !refusal && effects.length === 0) return null;

  return (
    <Stack gap="xs" data-testid="backlog">
      {!plan.checked && <Text size="sm">{text.unchecked}</Text>}
      {removed.map((sink) => (
        <RemovedSinkChoice key={sink.id} sink={sink} plan={plan} orders={orders} onChange={onChange} />
      ))}
      {effects.map(({ message, destructive }) => (
        <Text key={message} size="sm" fw={destructive ? 600 : undefined}>
          <ServerMessage>{message}</ServerMessage>
        </Text>
      ))}
      {backlog && (
        <Text size="sm" fw={600}>
          <ServerMessage>{backlog.message}</ServerMessage>
        </Text>
      )}
      {(orders.appliesToBacklog || (backlog?.can_apply && !backlog.applied)) && (
        <Checkbox
          label={text.applyToBacklog}
          checked={orders.appliesToBacklog}
          onChange={(event) => onChange({ ...orders, appliesToBacklog: event.currentTarget.checked })}
        />
      )}
      {refusal && (
        <Alert color="yellow" icon={<IconAlertTriangle />} data-testid="refusal">
          <ServerMessage>{text.refused(refusal)}</ServerMessage>
        </Alert>
      )}
    </Stack>
  );
}

function RemovedSinkChoice({
  sink,
  plan,
  orders,
  onChange,
}: Props & { sink: EditPlan["removed_sinks"][number] }) {
  const successor = orders.successors[sink.id];
  const choose = (value: string) =>
    onChange({
      ...orders,
      successors: { ...orders.successors, [sink.id]: value === DISCARD ? null : value },
    });

  return (
    <Radio.Group
      label={text.removedSink(sink.id, sink.messages)}
      value={successor === null ? DISCARD : (successor ?? "")}
      onChange={choose}
    >
      <Stack gap={4} mt={4}>
        {plan.added_sinks.map((id) => (
          <Radio key={id} value={id} label={text.handOver(id)} />
        ))}
        <Radio value={DISCARD} label={text.discard} />
      </Stack>
    </Radio.Group>
  );
}
