import { Alert } from "@mantine/core";
import { workflowText } from "../../../text/workflows";
import { Deliveries } from "./Deliveries";
import { useMessageTrace, type TracedMessage } from "./useMessageTrace";

const text = workflowText.endpoint;

/** Shows that a message was accepted and, separately, its delivery status at each sink. */
export function AcceptedMessage({ id, sent }: { id: string; sent: TracedMessage }) {
  const { deliveries } = useMessageTrace(id, sent);
  return (
    <Alert variant="default" role="status" title={text.accepted(sent.message.id)} data-testid="accepted">
      <Deliveries id={id} deliveries={deliveries} />
    </Alert>
  );
}
