import { Button, Menu, Modal } from "@mantine/core";
import { useHotkeys } from "@mantine/hooks";
import { IconChevronDown } from "@tabler/icons-react";
import { useQuery } from "@tanstack/react-query";
import { useNavigate } from "@tanstack/react-router";
import { Fragment, lazy, Suspense, useState } from "react";
import { workflowPageQuery } from "../../api/workflows";
import { useCan } from "../../app/session";
import { ActionButton } from "../../components/Action";
import { ActionItem } from "../../components/ActionItem";
import { pageOf, type FilterSearch } from "../../forms/list-search";
import { Empty } from "../../components/Empty";
import { Listing } from "../../components/listing/Listing";
import { useFilterSearch } from "../../components/listing/useFilterSearch";
import { NoWorkerNotice } from "../../components/NoWorkerNotice";
import { Page } from "../../components/Page";
import { text as base } from "../../text/en";
import { workflowText as text } from "../../text/workflows";
import { UnpublishedDrafts } from "./UnpublishedDrafts";
import { templateGroups } from "./gallery";
import { TemplateDialog, Templates } from "./Templates";
import type { Template } from "./catalog";
import type { WizardTemplate } from "./wizard/templates";
import { BULK_ACTIONS } from "./bulkActions";
import { WorkflowFilters } from "./WorkflowFilters";
import { WorkflowRows } from "./WorkflowRows";

const TemplateWizard = lazy(() =>
  import("./wizard/TemplateWizard").then((module) => ({ default: module.TemplateWizard })),
);

/** The workflow list page. */
export function WorkflowsPage() {
  const search = useFilterSearch("workflows");
  const navigate = useNavigate();
  const query = useQuery(workflowPageQuery({ sort: "name", ...pageOf(search) }));
  const [template, setTemplate] = useState<Template | WizardTemplate>();
  const taken = query.data?.data.map((item) => item.id) ?? [];
  const onSearch = (next: FilterSearch) => void navigate({ to: "/workflows", search: next, replace: true });
  const close = () => setTemplate(undefined);
  const canCreate = useCan()("createWorkflow");
  useHotkeys([["N", () => canCreate && void navigate({ to: "/workflows/-new" })]]);
  return (
    <Page
      title={base.nav.workflows}
      actions={
        <>
          <ActionButton
            operation="importBundle"
            variant="default"
            onClick={() => void navigate({ to: "/workflows/import" })}
          >
            {text.import}
          </ActionButton>
          {canCreate && <Create onChoose={setTemplate} />}
        </>
      }
    >
      <NoWorkerNotice />
      <Listing
        kind="workflows"
        search={search}
        query={query}
        bulkActions={BULK_ACTIONS}
        filters={
          <WorkflowFilters search={search} counts={query.data?.health_counts ?? {}} onChange={onSearch} />
        }
        rows={(rows, selected, onSelect) => (
          <WorkflowRows
            workflows={rows}
            types={query.data}
            search={search}
            onSearch={onSearch}
            selected={selected}
            onSelect={onSelect}
          />
        )}
        emptyState={
          <Empty title={base.state.none(text.singular)} action={<Templates onChoose={setTemplate} />}>
            {text.emptyHint}
          </Empty>
        }
      >
        <UnpublishedDrafts />
      </Listing>
      {template &&
        ("sink" in template ? (
          <Suspense>
            <TemplateWizard template={template} taken={taken} onClose={close} />
          </Suspense>
        ) : (
          <TemplateDialog template={template} taken={taken} onClose={close} />
        ))}
    </Page>
  );
}

function Create({ onChoose }: { onChoose: (template: Template | WizardTemplate) => void }) {
  const navigate = useNavigate();
  const [isShown, setShown] = useState(false);
  return (
    <>
      {isShown && (
        <Modal
          opened
          size={1080}
          title={text.gallery}
          closeButtonProps={{ "aria-label": base.action.close }}
          onClose={() => setShown(false)}
        >
          <Templates
            onChoose={(template) => {
              setShown(false);
              onChoose(template);
            }}
          />
        </Modal>
      )}
      <Menu position="bottom-end" width={360}>
        <Menu.Target>
          <Button rightSection={<IconChevronDown size={16} aria-hidden />}>{text.create}</Button>
        </Menu.Target>
        <Menu.Dropdown mah="75dvh" style={{ overflowY: "auto" }}>
          <ActionItem operation="createWorkflow" onClick={() => void navigate({ to: "/workflows/-new" })}>
            {text.scratch}
          </ActionItem>
          <Menu.Item onClick={() => setShown(true)}>{text.galleryOpen}</Menu.Item>
          <Menu.Divider />
          {templateGroups().map(({ title, templates }) => (
            <Fragment key={title}>
              <Menu.Label>{title}</Menu.Label>
              {templates.map((item) => (
                <ActionItem key={item.key} operation="importBundle" onClick={() => onChoose(item)}>
                  {item.title}
                </ActionItem>
              ))}
            </Fragment>
          ))}
        </Menu.Dropdown>
      </Menu>
    </>
  );
}
