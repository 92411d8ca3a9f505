import { Text, Title } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { useNavigate } from "@tanstack/react-router";
import { useState } from "react";
import { connectionQuery, deleteConnection, OPERATIONS, usedByQuery, type Side } from "../../api/connections";
import { useConnectionUsage } from "../../app/connectionUsage";
import { namesOf } from "../../format/connection";
import { HistoryPanel } from "../../history/HistoryPanel";
import { ActionButton } from "../../components/Action";
import { Confirm } from "../../components/Confirm";
import { Labels } from "../../components/labels/Labels";
import { Loaded } from "../../components/Loaded";
import { Page } from "../../components/Page";
import { connectionText as text } from "../../text/connections";
import { text as base } from "../../text/en";
import { UsageList } from "./ConnectionStatus";
import { EditConnection } from "./EditConnection";
import { SendToSource } from "./SendToSource";

/** The detail page of a source or sink. */
export function ConnectionPage({ side, id }: { side: Side; id: string }) {
  const query = useQuery(connectionQuery(side, id));
  const title = query.data ? namesOf(query.data.document).title : id;
  return (
    <Page
      title={title}
      subtitle={title === id ? "" : id}
      labels={query.data && <Labels kind={side} id={id} document={query.data.document} />}
      actions={query.data && <Delete side={side} id={id} etag={query.data.etag} />}
    >
      <UsedBy side={side} id={id} />
      <Loaded query={query}>{(loaded) => <EditConnection side={side} id={id} loaded={loaded} />}</Loaded>
      {side === "sources" && query.data && <SendToSource id={id} document={query.data.document} />}
      <HistoryPanel scope={side === "sources" ? { source: id } : { sink: id }} isBelowFold />
    </Page>
  );
}

function UsedBy({ side, id }: { side: Side; id: string }) {
  const query = useQuery(usedByQuery(side, id));
  const usages = useConnectionUsage(side);
  return (
    <section aria-label={text.usedBy}>
      <Title order={2} mb="xs">
        {text.usedBy}
      </Title>
      <Loaded query={query}>
        {(workflows) =>
          workflows.length === 0 ? (
            <Text c="dimmed">{text.side[side].unused}</Text>
          ) : (
            <UsageList workflows={workflows} usages={usages?.get(id) ?? []} />
          )
        }
      </Loaded>
    </section>
  );
}

function Delete({ side, id, etag }: { side: Side; id: string; etag: string }) {
  const [pendingEtag, setPendingEtag] = useState<string>();
  const client = useQueryClient();
  const navigate = useNavigate();
  const strings = text.side[side];
  const usedBy = useQuery(usedByQuery(side, id));
  const remove = useMutation({
    mutationFn: (from: string) => deleteConnection(side, id, from),
    onSuccess: async () => {
      await navigate({ to: `/${side}` });
      client.removeQueries({ queryKey: [side, "one", id] });
      await client.invalidateQueries({ queryKey: [side] });
      notifications.show({ message: text.deleted(id) });
    },
  });
  return (
    <>
      <ActionButton
        operation={OPERATIONS[side].delete}
        variant="default"
        onClick={() => {
          remove.reset();
          setPendingEtag(etag);
        }}
      >
        {base.action.delete}
      </ActionButton>
      {pendingEtag !== undefined && (
        <Confirm
          title={text.deleteTitle(strings.singular, id)}
          submit={base.action.delete}
          danger
          pending={remove.isPending}
          error={remove.error}
          onConfirm={() => remove.mutate(pendingEtag)}
          onClose={() => setPendingEtag(undefined)}
        >
          <Text>{text.deleteText}</Text>
          {usedBy.data && usedBy.data.length > 0 && (
            <Text>
              {text.inUse(usedBy.data.length)} ({usedBy.data.join(", ")})
            </Text>
          )}
        </Confirm>
      )}
    </>
  );
}
