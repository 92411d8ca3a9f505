import { useQuery } from "@tanstack/react-query";
import { outcomesQuery, type MessagePosition } from "../../../api/messages";
import { useNameOf } from "../../../app/names";
import { OutcomeLabel } from "../trace/Deliveries";
import { deliveriesOf } from "../trace/deliveries";

/** A listed message's outcome at each sink. The messages in one `batch` share a request. */
export function OutcomeCell({ id, seq, batch }: { id: string; seq: number; batch: MessagePosition }) {
  const nameOf = useNameOf();
  const { data, isLoading } = useQuery(outcomesQuery(id, batch));
  if (isLoading) return <span aria-busy>…</span>;

  const outcome = data?.data.find((candidate) => candidate.seq === seq);
  const deliveries = data && outcome ? deliveriesOf(outcome, data.node) : [];
  if (deliveries.length === 0) return <OutcomeLabel delivery={{ kind: "unknown" }} />;
  return (
    <div>
      {deliveries.map((delivery) => (
        <div key={delivery.sink} data-sink={delivery.sink} data-delivery={delivery.kind}>
          {nameOf("sink", delivery.sink)}: <OutcomeLabel delivery={delivery} />
        </div>
      ))}
    </div>
  );
}
