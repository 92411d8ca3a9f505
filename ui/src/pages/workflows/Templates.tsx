import { Button, Card, Group, Modal, SimpleGrid, Stack, Text, TextInput } from "@mantine/core";
import { notifications } from "@mantine/notifications";
import { IconArrowRight, IconPlus } from "@tabler/icons-react";
import { useMutation, useQueryClient } from "@tanstack/react-query";
import { useNavigate } from "@tanstack/react-router";
import { useState, type ReactNode } from "react";
import { asProblem } from "../../api/problem";
import { importBundle, startWorkflow } from "../../api/workflows";
import { useCan } from "../../app/session";
import { KindTile } from "../../canvas/KindIcon";
import { NewId } from "../../forms/NewId";
import { freeId, idOf } from "../../format/id";
import { ErrorAlert } from "../../components/ErrorAlert";
import { LinkAnchor } from "../../components/LinkAnchor";
import { text as base } from "../../text/en";
import { workflowText } from "../../text/workflows";
import { BRANCHING_TEMPLATES } from "./branches";
import { TEMPLATES, type Template } from "./catalog";
import { WIZARD_TEMPLATES, type WizardTemplate } from "./wizard/templates";

const text = workflowText.template;

/** All templates, simplest first. */
export const GALLERY = [...TEMPLATES, ...WIZARD_TEMPLATES, ...BRANCHING_TEMPLATES];

/** The template gallery, including the option to start from scratch. */
export function Templates({ onChoose }: { onChoose: (template: Template | WizardTemplate) => void }) {
  const navigate = useNavigate();
  const can = useCan()("importBundle");
  const card = (key: string, icons: ReactNode, title: string, hint: string, onClick: () => void) => (
    <Card
      key={key}
      component="button"
      type="button"
      className="choice"
      withBorder
      p="sm"
      disabled={!can}
      onClick={onClick}
    >
      <Group gap={6} mb={8}>
        {icons}
      </Group>
      <Text fw={600}>{title}</Text>
      <Text size="sm" c="dimmed">
        {hint}
      </Text>
      {!can && (
        <Text size="xs" c="dimmed">
          {base.state.requiresRole("Editor")}
        </Text>
      )}
    </Card>
  );
  return (
    <SimpleGrid cols={{ base: 1, sm: 2, lg: 3 }} w="100%" maw={1080}>
      {GALLERY.map((item) =>
        card(item.key, <Systems template={item} />, item.title, item.hint, () => onChoose(item)),
      )}
      {card(
        "scratch",
        <span className="icon-tile">
          <IconPlus size={22} stroke={1.6} aria-hidden />
        </span>,
        workflowText.scratch,
        workflowText.scratchHint,
        () => void navigate({ to: "/workflows/-new" }),
      )}
    </SimpleGrid>
  );
}

/** The connector types that a template reads from and writes to by default. */
function endsOf(template: Template | WizardTemplate) {
  if ("source" in template) return [template.source.types[0], template.sink.types[0]];
  const example = template.bundle({ id: template.name, name: template.name }, "");
  const { sources, sinks } = example as Record<"sources" | "sinks", { type: string }[]>;
  return [sources[0]?.type, sinks[0]?.type];
}

function Systems({ template }: { template: Template | WizardTemplate }) {
  const [source = "source", sink = "sink"] = endsOf(template);
  return (
    <>
      <KindTile type={source} />
      <IconArrowRight size={14} aria-hidden />
      <KindTile type={sink} />
    </>
  );
}

/** Collects a template's parameters, then creates and starts the workflow. */
export function TemplateDialog({
  template,
  taken,
  onClose,
}: {
  template: Template;
  taken: readonly string[];
  onClose: () => void;
}) {
  const client = useQueryClient();
  const navigate = useNavigate();
  const [name, setName] = useState(() => freeId(taken, template.name));
  const [inputText, setInputText] = useState<string>();
  const id = idOf(name) || template.name;
  const value = inputText ?? template.field?.initial(id) ?? "";
  const create = useMutation({
    mutationFn: async () => {
      await importBundle(JSON.stringify(template.bundle({ id, name: name.trim() || id }, value)), false);
      try {
        await startWorkflow(id);
        return { id, startError: undefined };
      } catch (error) {
        return { id, startError: asProblem(error) };
      }
    },
    onSuccess: async (result) => {
      await client.invalidateQueries({ queryKey: ["workflows"] });
      if (result.startError) return;
      notifications.show({ message: text.created(result.id) });
      await navigate({ to: "/workflows/$id", params: { id: result.id } });
    },
  });
  const result = create.data;
  return (
    <Modal
      opened
      onClose={onClose}
      title={template.title}
      closeButtonProps={{ "aria-label": base.action.close }}
    >
      <form
        onSubmit={(event) => {
          event.preventDefault();
          create.mutate();
        }}
      >
        <Stack gap="sm">
          <Text size="sm" c="dimmed">
            {template.hint}
          </Text>
          <TextInput
            label={text.name}
            description={<NewId id={id} />}
            required
            autoComplete="off"
            value={name}
            onChange={(event) => setName(event.currentTarget.value)}
          />
          {template.field && (
            <TextInput
              label={template.field.label}
              description={template.field.hint}
              required
              data-autofocus={value === "" || undefined}
              autoComplete="off"
              value={value}
              onChange={(event) => setInputText(event.currentTarget.value)}
            />
          )}
          {create.error && <ErrorAlert error={create.error} />}
          {result?.startError && (
            <>
              <Text size="sm">
                {text.notStarted(result.id)}{" "}
                <LinkAnchor to="/workflows/$id" params={{ id: result.id }}>
                  {text.open}
                </LinkAnchor>
              </Text>
              <ErrorAlert error={result.startError} />
            </>
          )}
          <Group justify="flex-end" gap="xs">
            <Button variant="default" onClick={onClose}>
              {base.action.cancel}
            </Button>
            {!result && (
              <Button type="submit" loading={create.isPending}>
                {text.submit}
              </Button>
            )}
          </Group>
        </Stack>
      </form>
    </Modal>
  );
}
