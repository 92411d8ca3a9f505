import { Button, Group } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { useNavigate, useSearch } from "@tanstack/react-router";
import { useState } from "react";
import { schemasQuery, type SchemaView } from "../../api/schemas";
import { pageOf, type ListSearch } from "../../forms/list-search";
import { Pages, SearchBox } from "../../forms/Listing";
import { omit } from "../../format/omit";
import { ActionButton } from "../../components/Action";
import { Empty } from "../../components/Empty";
import { LinkAnchor } from "../../components/LinkAnchor";
import { Loaded } from "../../components/Loaded";
import { Page } from "../../components/Page";
import { StackTable, type Column } from "../../components/StackTable";
import { Ago } from "../../components/Time";
import { text as base } from "../../text/en";
import { listingText } from "../../text/listing";
import { schemaText as text } from "../../text/schemas";
import { RegisterDialog } from "./RegisterDialog";

/** The list of registered schemas. */
export function SchemasPage() {
  const search = useSearch({ from: "/inside/schemas" });
  const query = useQuery(schemasQuery(pageOf(search)));
  const navigate = useNavigate();
  const [isNew, setNew] = useState(false);
  const updateSearch = (next: ListSearch) => void navigate({ to: "/schemas", search: next, replace: true });
  const register = (
    <ActionButton operation="registerSchema" onClick={() => setNew(true)}>
      {text.register}
    </ActionButton>
  );
  return (
    <Page title={text.title} actions={register}>
      <Group>
        <SearchBox
          label={text.search}
          value={search.search}
          onChange={(next) => updateSearch(next === undefined ? {} : { search: next })}
        />
      </Group>
      <Loaded query={query}>
        {(list) => {
          if (list.data.length > 0) {
            return (
              <>
                <Rows rows={list.data} />
                <Pages
                  total={list.total}
                  page={search.page}
                  onChange={(page) => {
                    const rest = omit(search, "page");
                    updateSearch(page === undefined ? rest : { ...rest, page });
                  }}
                />
              </>
            );
          }
          if (search.search === undefined) {
            return (
              <Empty title={base.state.none(text.singular)} action={register}>
                {text.emptyHint}
              </Empty>
            );
          }
          const clear = (
            <Button variant="default" onClick={() => updateSearch({})}>
              {base.state.clear}
            </Button>
          );
          return <Empty title={listingText.noResults} action={clear} />;
        }}
      </Loaded>
      {isNew && (
        <RegisterDialog
          onClose={() => setNew(false)}
          onDone={(id) => void navigate({ to: "/schemas/$id", params: { id } })}
        />
      )}
    </Page>
  );
}

const COLUMNS: readonly Column<SchemaView>[] = [
  {
    key: "name",
    label: text.column.name,
    cell: ({ id }) => (
      <LinkAnchor to="/schemas/$id" params={{ id }} size="sm" fw={600}>
        {id}
      </LinkAnchor>
    ),
  },
  { key: "version", label: text.column.version, cell: ({ version }) => version },
  {
    key: "compatibility",
    label: text.column.compatibility,
    cell: ({ compatibility }) => compatibility.replace("_", ", "),
  },
  { key: "owner", label: text.column.owner, cell: ({ owner }) => owner ?? "–" },
  { key: "changed", label: text.column.updated, cell: (row) => <Ago ms={row.changed_at} /> },
];

function Rows({ rows }: { rows: readonly SchemaView[] }) {
  return <StackTable label={text.title} rows={rows} columns={COLUMNS} rowKey={({ id }) => id} />;
}
