import { Anchor, Code, Group, NativeSelect, Stack, Text, Title } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { useMutation, useQuery, useQueryClient } from "@tanstack/react-query";
import { Link, useNavigate, useParams } from "@tanstack/react-router";
import { useState } from "react";
import {
  deleteSchema,
  schemaQuery,
  schemaUsedByQuery,
  schemaVersionsQuery,
  type SchemaVersion,
  type SchemaView,
} from "../../api/schemas";
import { parseExact, printExact } from "../../format/exact";
import { Diff } from "../../forms/Diff";
import { ActionButton } from "../../components/Action";
import { Confirm } from "../../components/Confirm";
import { Loaded } from "../../components/Loaded";
import { Page } from "../../components/Page";
import { Ago } from "../../components/Time";
import { text as base } from "../../text/en";
import { schemaText as text } from "../../text/schemas";
import { RegisterDialog } from "./RegisterDialog";

/** A schema and its versions. */
export function SchemaPage() {
  const { id } = useParams({ from: "/inside/schemas/$id" });
  const query = useQuery(schemaQuery(id));
  const versions = useQuery(schemaVersionsQuery(id));
  return (
    <Page title={id} actions={query.data && <Actions {...query.data} />}>
      <Loaded query={query}>
        {({ document }) => (
          <Text size="sm" c="dimmed">
            {[
              document.owner,
              document.description,
              `${text.column.compatibility}: ${document.compatibility.replace("_", ", ")}`,
            ]
              .filter(Boolean)
              .join(" · ")}
          </Text>
        )}
      </Loaded>
      <UsedBy id={id} />
      <Loaded query={versions}>{(all) => <Versions versions={all} />}</Loaded>
    </Page>
  );
}

function UsedBy({ id }: { id: string }) {
  const query = useQuery(schemaUsedByQuery(id));
  return (
    <section aria-label={text.usedBy}>
      <Title order={2} mb="xs">
        {text.usedBy}
      </Title>
      <Loaded query={query}>
        {(workflows) =>
          workflows.length === 0 ? (
            <Text c="dimmed">{text.unused}</Text>
          ) : (
            <Group gap="sm">
              {workflows.map((workflow) => (
                <Anchor key={workflow} component={Link} to={`/workflows/${encodeURIComponent(workflow)}`}>
                  {workflow}
                </Anchor>
              ))}
            </Group>
          )
        }
      </Loaded>
    </section>
  );
}

/** Indents single-line JSON. Anything else is unchanged. */
function readable(schema: string): string {
  try {
    return schema.trim().includes("\n") ? schema : printExact(parseExact(schema));
  } catch {
    return schema;
  }
}

/** A version's content and diff. */
function Versions({ versions }: { versions: readonly SchemaVersion[] }) {
  const [selected, setSelected] = useState<string>();
  const index = Math.max(
    versions.findIndex(({ version }) => `${version}` === selected),
    0,
  );
  const [shown, before] = [versions[index], versions[index + 1]];
  if (!shown) return null;
  return (
    <Stack gap="sm">
      <Group gap="sm" align="end">
        <NativeSelect
          label={text.column.version}
          value={`${shown.version}`}
          onChange={(event) => setSelected(event.currentTarget.value)}
          data={versions.map(({ version }) => `${version}`)}
        />
        <Text size="sm" c="dimmed">
          <Ago ms={shown.registered_at} /> {text.by(shown.author)}
        </Text>
      </Group>
      <Code block bg="var(--mantine-color-body)" tabIndex={0}>
        {readable(shown.schema)}
      </Code>
      <Title order={2}>{text.changes(shown.version)}</Title>
      {before ? (
        <Diff
          before={readable(before.schema)}
          after={readable(shown.schema)}
          label={text.changes(shown.version)}
        />
      ) : (
        <Text c="dimmed">{text.first}</Text>
      )}
    </Stack>
  );
}

function Actions({ document, etag }: { document: SchemaView; etag: string }) {
  const [open, setOpen] = useState<"version" | "delete">();
  const client = useQueryClient();
  const navigate = useNavigate();
  const { id } = document;
  const close = () => setOpen(undefined);
  const remove = useMutation({
    mutationFn: () => deleteSchema(id, etag),
    onSuccess: async () => {
      await navigate({ to: "/schemas" });
      client.removeQueries({ queryKey: ["schemas", "one", id] });
      await client.invalidateQueries({ queryKey: ["schemas"] });
      notifications.show({ message: text.deleted(id) });
    },
  });
  return (
    <>
      <ActionButton operation="registerSchema" onClick={() => setOpen("version")}>
        {text.newVersion}
      </ActionButton>
      <ActionButton
        operation="deleteSchema"
        variant="default"
        onClick={() => {
          remove.reset();
          setOpen("delete");
        }}
      >
        {base.action.delete}
      </ActionButton>
      {open === "version" && <RegisterDialog before={document} onClose={close} onDone={close} />}
      {open === "delete" && (
        <Confirm
          title={text.deleteTitle(id)}
          submit={base.action.delete}
          danger
          pending={remove.isPending}
          error={remove.error}
          onConfirm={() => remove.mutate()}
          onClose={close}
        >
          {text.deleteText}
        </Confirm>
      )}
    </>
  );
}
