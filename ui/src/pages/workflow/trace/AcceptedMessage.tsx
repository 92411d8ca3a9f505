import { Alert } from "@mantine/core";
import { endpointText as text } from "../../../text/endpoint";
import { Deliveries } from "./Deliveries";
import { useMessageTrace, type TracedMessage } from "./useMessageTrace";

/** Shows that a message was accepted and, separately, its delivery status at each sink. */
export function AcceptedMessage({ id, sent }: { id: string; sent: TracedMessage }) {
  const { deliveries } = useMessageTrace(id, sent);
  return (
    <Alert variant="default" role="status" title={text.accepted(sent.message.id)} data-testid="accepted">
      <Deliveries id={id} deliveries={deliveries} />
    </Alert>
  );
}
